// JSON laid out as JSON or as YAML. Numbers and strings keep their spelling and objects their order, which
// JSON.parse() would not guarantee.

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\]]|[^\s{}[\],:"]+/g;
const DEPTH_MAX = 200;
// What YAML 1.1 and 1.2 both read as a string when it has no quotes.
const PLAIN = /^"(?!(?:true|false|null|yes|no|on|off|y|n)")[a-z_/][\w./-]*"$/i;

// A scalar is its text; an array or object is {isArray, members: [[name or null, node]]}. Throws unless `text` is JSON.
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
