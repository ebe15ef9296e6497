// Refuses requests about ACLs, as a Kafka without an authorizer does.

import type { HandlerOf } from '../client.ts';
import { ErrorCode } from '../errors.ts';
import * as refuse from '../refusals.ts';
import type { createAcls, deleteAcls } from '../schemas/acls.ts';
import type { describeAcls } from '../schemas/topics.ts';

const noAcls: refuse.Refusal = {
  errorCode: ErrorCode.securityDisabled,
  errorMessage:
    'Warren uses the same users and permissions for all protocols instead of Kafka ACLs. To manage them, see "warren users --help"',
};

export const answerDescribeAcls: HandlerOf<typeof describeAcls> = (_, request) => refuse.describeAcls(request, noAcls);
export const answerCreateAcls: HandlerOf<typeof createAcls> = (_, request) => refuse.createAcls(request, noAcls);
export const answerDeleteAcls: HandlerOf<typeof deleteAcls> = (_, request) => refuse.deleteAcls(request, noAcls);
