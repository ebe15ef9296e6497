export { type ClientOptions, WarrenClient } from './client.ts';
export type { ConsumeOptions } from './consumer.ts';
export { type ErrorCode, WarrenError } from './errors.ts';
export type { NackOptions, ReceivedMessage } from './received.ts';
export type { Body, Headers, Published, PublishOptions, QueueOptions } from './types.ts';
