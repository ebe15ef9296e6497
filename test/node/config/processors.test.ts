// The limits of containers and services, from the files of both versions of control groups.

import { expect, it } from 'vitest';
import { countProcessors } from '../../../node/config/processors.ts';

const counted = (files: Readonly<Record<string, string>>, available = 8) =>
  countProcessors(available, (path) => {
    const text = files[path];
    if (text === undefined) throw new Error(`no file ${path}`);
    return text;
  });

it.each([
  ['no control group', {}, 8],
  ['no limit', { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/cpu.max': 'max 100000\n' }, 8],
  ['a container', { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/cpu.max': '350000 100000\n' }, 3],
  ['less than one processor', { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/cpu.max': '20000 100000\n' }, 1],
  [
    'a service in a slice with a lower limit',
    {
      '/proc/self/cgroup': '0::/system.slice/warren.service\n',
      '/sys/fs/cgroup/system.slice/cpu.max': '200000 100000\n',
      '/sys/fs/cgroup/system.slice/warren.service/cpu.max': '400000 100000\n',
    },
    2,
  ],
  [
    'the first version, in a container whose path is that of its machine',
    {
      '/proc/self/cgroup': '12:pids:/docker/abc\n4:cpu,cpuacct:/docker/abc\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': '200000\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n',
    },
    2,
  ],
  [
    'the first version without a limit',
    {
      '/proc/self/cgroup': '4:cpu,cpuacct:/\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_quota_us': '-1\n',
      '/sys/fs/cgroup/cpu/cpu.cfs_period_us': '100000\n',
    },
    8,
  ],
])('with %s', (_, files, expected) => {
  expect(counted(files)).toBe(expected);
});

it('never counts more than the machine has', () => {
  expect(counted({ '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/cpu.max': '800000 100000\n' }, 2)).toBe(2);
});
