// The two meanings of `--vhost`.

import type { Flag } from './command.ts';

export const vhost: Flag = { value: 'VHOST', about: 'the virtual host; default: /' };
export const onlyVhost: Flag = { value: 'VHOST', about: 'only this virtual host; default: all' };
