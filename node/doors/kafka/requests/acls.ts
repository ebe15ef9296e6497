// Refuses requests about ACLs, as a Kafka without an authorizer does.

import type { HandlerOf } from '../client.ts';
import { ErrorCode } from '../errors.ts';
import * as refuse from '../refusals.ts';
import type { createAcls, deleteAcls } from '../schemas/acls.ts';
import type { describeAcls } from '../schemas/topics.ts';

const noAcls: refuse.Refusal = {
  errorCode: ErrorCode.securityDisabled,
  errorMessage:
    'Users and their permissions are those of all protocols here: "warren users --help" shows how to change them',
};

export const answerDescribeAcls: HandlerOf<typeof describeAcls> = (_, request) => refuse.describeAcls(request, noAcls);
export const answerCreateAcls: HandlerOf<typeof createAcls> = (_, request) => refuse.createAcls(request, noAcls);
export const answerDeleteAcls: HandlerOf<typeof deleteAcls> = (_, request) => refuse.deleteAcls(request, noAcls);
