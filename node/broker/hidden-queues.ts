// Which queues and streams the broker has made for itself. Lists of queues leave them out.

import { isOwnQueue } from '../../cluster/index.ts';
import { keepsGroups } from './names.ts';

export const isHidden = (queue: { readonly name: string }): boolean => keepsGroups(queue) || isOwnQueue(queue.name);
