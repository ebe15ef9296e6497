// Which addresses of a provider are safe for keys and codes: those with TLS, and those on this machine. Stateless.

export const providerUrl = /^(https:\/\/[^\s/]|http:\/\/(localhost|127\.[0-9.]+|\[::1\])(:[0-9]+)?(\/|$))[^\s]*$/;
export const isProviderUrl = (url: string): boolean => providerUrl.test(url);
