// Templates for elements. Values become text nodes and attributes, never HTML.

import htm from 'htm';
import { h, type VNode } from 'preact';

export type Content = VNode | string | number | null | false | readonly Content[];

export const html = htm.bind(h) as (strings: TemplateStringsArray, ...values: unknown[]) => VNode;
