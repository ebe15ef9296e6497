import { expect, it } from 'vitest';
import { readBase64 } from '../../../../node/doors/http-kit/values.ts';

it('base64 with millions of spaces takes less than half a second of processor time', () => {
  const text = Buffer.alloc(16_000_000, 'A A\nA\tA\r').toString();
  const before = process.cpuUsage();
  expect(readBase64(text, 'payload').equals(Buffer.alloc(6_000_000))).toBe(true);
  expect(process.cpuUsage(before).user).toBeLessThan(500_000);
});
