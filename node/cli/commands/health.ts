// `warren health`: whether one node serves clients, by GET /health.

import { printable } from '../../base/text.ts';
import type { Health } from '../../http-answers/index.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { findingLines } from './findings.ts';

export const health: Programs = {
  '': async ({ api, isJson, printer }) => {
    const node = await api();
    const { value } = await node.answer('/health');
    const { status, reasons, warnings = [], findings = [] } = Object(value) as Health;
    if (!Array.isArray(reasons)) throw new CommandError(`${node.name} responded, but is not a Warren node`);
    if (isJson) printer.json(value);
    else {
      printer.line(`${node.name} ${status === 'ok' ? 'is serving clients' : 'is not serving clients'}`);
      for (const reason of reasons) printer.line(`  ${printable(reason)}`);
      const more = findings.length > 0 ? findingLines(findings) : warnings.map((text) => `warning: ${printable(text)}`);
      for (const line of more) printer.line(`  ${line}`);
    }
    return status === 'ok' ? 0 : 1;
  },
};
