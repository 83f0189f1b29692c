// Formats JSON as indented JSON or as YAML. Keeps the spelling of numbers and strings and the order of fields, which
// JSON.parse() would not guarantee.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s{}[\],:"]+/g;
const DEPTH_MAX = 200;
// Matches the strings that need no quotes in both YAML 1.1 and 1.2.
const PLAIN = /^"(?!(?:true|false|null|yes|no|on|off|y|n)")[a-z_/][\w./-]*"$/i;

// Parses JSON into a tree, or throws. A scalar becomes its source text. An array or object becomes {isArray, members:
// [[name or null, node]]}.
export function parseJson(text) {
  JSON.parse(text);
  const tokens = text.match(TOKEN);
  let next = 0;
  const read = (depth) => {
    const token = tokens[next++];
    if (token !== '{' && token !== '[') return token;
    if (depth === DEPTH_MAX) throw new SyntaxError(`more than ${DEPTH_MAX} levels`);
    const node = {isArray: token === '[', members: []};
    while (tokens[next] !== '}' && tokens[next] !== ']') {
      node.members.push([node.isArray ? null : tokens[next++], read(depth + 1)]);
    }
    ++next;
    return node;
  };
  return read(0);
}

const isLeaf = (node) => typeof node === 'string' || node.members.length === 0;
const leafText = (node) => (typeof node === 'string' ? node : node.isArray ? '[]' : '{}');

export function asJson(node, indent = '') {
  if (isLeaf(node)) return leafText(node);
  const inner = `${indent}  `;
  const lines = node.members.map(
    ([name, value]) => `${inner}${name === null ? '' : `${name}: `}${asJson(value, inner)}`,
  );
  return `${node.isArray ? '[' : '{'}\n${lines.join(',\n')}\n${indent}${node.isArray ? ']' : '}'}`;
}

export function asYaml(node, indent = '') {
  const scalar = (text) => (PLAIN.test(text) ? text.slice(1, -1) : text);
  if (isLeaf(node)) return scalar(leafText(node));
  const inner = `${indent}  `;
  return node.members
    .map(([name, value]) => {
      if (name === null) return `- ${asYaml(value, inner)}`;
      return `${scalar(name)}:${isLeaf(value) ? ' ' : `\n${inner}`}${asYaml(value, inner)}`;
    })
    .join(`\n${indent}`);
}
