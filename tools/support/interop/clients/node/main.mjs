// Runs one step of ../steps.sh with one of Node's clients: main.mjs CLIENT STEP BROKER TOPIC [CODEC or COUNT]
const [name, step, broker, topic, ...words] = process.argv.slice(2);
const client = await import(`./${name}.mjs`);

const data = text => (text === 'NULL' ? null : Buffer.from(text));
const text = data => data?.toString() ?? 'NULL';

// A line as key, value and headers; ../steps.sh describes the lines.
function parse(line) {
  const [key, value, headers] = line.split('\t');
  return [data(key), data(value), headers.split(',').map(pair => pair.split('=')).map(([name, it]) => [name, data(it)])];
}

// As many records at a time as are there.
async function* batches() {
  let rest = '';
  for await (const chunk of process.stdin.setEncoding('utf8')) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop();
    if (lines.length > 0) yield lines.map(parse);
  }
}

// Both clients read only as members of groups. `join` starts a member, and returns the function that closes it.
async function consume(join, count, format = fields => fields.join('\t')) {
  let end;
  const ended = new Promise(resolve => { end = resolve; });
  const close = await join((partition, key, value, headers) => {
    if (count === 0) return;
    const pairs = headers.map(([name, it]) => `${name}=${text(it)}`);
    console.log(format([partition, text(key), text(value), pairs]));
    if (--count === 0) end();
  });
  // Ends a member as a user would, so that it leaves its group.
  process.once('SIGTERM', end);
  await ended;
  await close();
}

const asMember = group => show => client.consume(broker, topic, group, show);

if (step === 'create') await client.create(broker, topic);
if (step === 'produce') await client.produce(broker, topic, words[0], batches());
if (step === 'read') await consume(asMember(`${topic}-read`), Number(words[0]));
if (step === 'member') await consume(asMember(topic), Infinity);
if (step === 'listen') await consume(show => client.listen(broker, topic.split(','), words, show), Infinity);
if (step === 'transact') {
  // Each transaction: its value, the group's offset, and whether it commits.
  await client.transact(broker, topic, [['first', 1, true], ['aborted', 2, false], ['last', null, true]]);
  // Both clients read with read_committed by default.
  await consume(asMember(`${topic}-read`), 4, ([, , value]) => value);
}
if (step === 'admin') for await (const line of client.admin(broker, topic)) console.log(line);
process.exit(0);
