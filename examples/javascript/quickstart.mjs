// Shows the main calls of tandem.mjs. It leaves one user behind.
import {randomUUID} from 'node:crypto';
import {Tandem, quote} from './tandem.mjs';

const tandem = new Tandem();
const id = randomUUID();

const ada = await tandem.create({id, name: 'Ada', email: `${id}@example.org`, group: 7});
await tandem.update(ada, user => ({name: user.name + ' King'}));
await tandem.patch(id, {increment: {'attributes.credits': 10}, add: {'attributes.roles': ['trial']}});
await tandem.patch(id, {remove: {'attributes.roles': ['trial']}}, 'attributes.credits>=5');
console.log(await tandem.get(id));

const guests = [0, 1, 2].map(n => ({id: `${id}.${n}`, name: 'Guest', email: '', group: 7}));
const results = await tandem.batch(guests.map(user => ({op: 'create', user})));
console.log(JSON.stringify(results.map(result => result.status)));

for await (const user of tandem.find(`starts_with(id, ${quote(id + '.')})`)) await tandem.delete(user.id);
const ids = [];
for await (const user of tandem.find()) ids.push(user.id);
console.log(ids.length, 'users');
