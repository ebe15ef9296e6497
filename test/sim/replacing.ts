// Lets a workload stand between two parts of a node.

/** Returns a view of `original` in which these members are replaced. */
export const replacing = <T extends object>(original: T, members: Partial<T>): T =>
  new Proxy(original, {
    get(_, name) {
      const member = members[name as keyof T] ?? original[name as keyof T];
      return typeof member === 'function' ? member.bind(original) : member;
    },
  });
