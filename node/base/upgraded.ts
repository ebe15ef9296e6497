// What the kit for HTTP and the link to the parent process agree on.

/** An event of an accepted socket: another protocol has taken it over, and it counts no more for the limit of its port. */
export const upgradedEvent = 'upgraded';
