// Singular and plural forms for the descriptions of violations.

/** Returns a number with its noun, such as `1 message` or `2 messages`. */
export const countOf = (value: number, singular: string, plural = `${singular}s`): string =>
  `${value} ${value === 1 ? singular : plural}`;
