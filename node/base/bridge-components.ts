// The components of the parameters that define bridges. PURE.

export const pushComponent = 'push';
export const shovelComponent = 'shovel';
export const upstreamComponent = 'federation-upstream';

export const isBridgeComponent = (component: unknown): boolean =>
  component === pushComponent || component === shovelComponent || component === upstreamComponent;
