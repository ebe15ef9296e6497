// Reads the messages and enums of a compiled `.proto` file. Python's serializer registers that form, and Apicurio Registry returns it unchanged. Pure.

import { createType, type ProtoType } from './proto-file.ts';
import { joinNames } from './record-reader.ts';

/** The fields of Protobuf's `FileDescriptorProto` that decoding needs. */
export const descriptorSchema = `
  message File { string package = 2; repeated Message messages = 4; repeated Enum enums = 5; }
  message Message { string name = 1; repeated Field fields = 2; repeated Message messages = 3; repeated Enum enums = 4; Options options = 7; }
  message Options { bool isEntry = 7; }
  message Field { string name = 1; int32 number = 3; int32 label = 4; int32 type = 5; string typeName = 6; int32 oneof = 9; }
  message Enum { string name = 1; repeated Value fields = 2; }
  message Value { string name = 1; int32 number = 2; }`;

interface Descriptor {
  readonly package?: string;
  readonly name?: string;
  readonly fields?: readonly Partial<
    Record<'name' | 'typeName', string> & Record<'number' | 'label' | 'type' | 'oneof', number>
  >[];
  readonly messages?: readonly Descriptor[];
  readonly enums?: readonly Descriptor[];
  readonly options?: { readonly isEntry?: boolean };
}

const repeatedLabel = 3;
/** By their numbers, from 1. */
const typeNames =
  'double float int64 uint64 int32 fixed64 fixed32 bool string group message bytes uint32 enum sfixed32 sfixed64 sint32 sint64'.split(
    ' ',
  );

/** Like `readProtoFile`. `file`: as decoded by `descriptorSchema`. */
export function readDescriptor(file: Descriptor, types: Map<string, ProtoType>): ProtoType {
  const declare = ({ fields = [], messages = [], enums = [] }: Descriptor, parent: ProtoType): ProtoType => {
    const nest = (kind: ProtoType['kind'], inner: Descriptor) => {
      const type = declare(inner, createType(kind, joinNames(parent.name, inner.name ?? '')));
      types.set(type.name, type);
      return type;
    };
    // The first name of an enum's value counts.
    for (const { name = '', number = 0, label, type = 0, typeName, oneof } of fields.toReversed())
      parent.fields.set(number, {
        name,
        type: typeName ?? typeNames[type - 1] ?? '',
        isRepeated: label === repeatedLabel,
        oneof: oneof?.toString() ?? null,
      });
    for (const inner of messages) parent.messages.push(nest(inner.options?.isEntry ? 'entry' : 'message', inner));
    for (const inner of enums) nest('enum', inner);
    return parent;
  };
  return declare(file, createType('message', file.package ?? ''));
}
