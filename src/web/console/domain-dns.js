// The cards of a domain's page for its DKIM keys and its DNS records.

import { get, path, post } from "../shared/api.js";
import { h, replace } from "../shared/dom.js";
import { checkbox, field, textArea } from "../shared/form.js";
import { count, time } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { banner, button, card, copyable, empty, state, table } from "../shared/widgets.js";
import { change, rowButton } from "./parts.js";

const CHECK_MS = 60000;
const KEY_STATES = { active: ["ok", "Active"], waiting: ["notice", "Waits for its record"], retired: ["unknown", "Retired"] };
const RECORD_STATES = { right: ["ok", "Right"], missing: ["warning", "Missing"], different: ["critical", "Different"], unknown: ["unknown", "Unknown"] };

function createKey(name, after) {
	return change({
		title: `Create a key for ${name}?`,
		text: "It signs immediately. Publish its DNS record afterwards.",
		action: "Create key",
		submit: () => post(path`/domains/${name}/dkim`),
		done: "The key was created.",
		after,
	});
}

function rotateKey(name, after) {
	return change({
		title: `Create the next key for ${name}?`,
		text: "The current key continues to sign. Publish the new key's DNS record, and then activate it.",
		action: "Create key",
		submit: () => post(path`/domains/${name}/dkim/rotate`),
		done: "The new key waits for its DNS record.",
		after,
	});
}

function importKey(name, after) {
	return change({
		title: `Import a key for ${name}`,
		text: "If the domain has a key already, the imported one signs only after you activate it.",
		fields: [field("Selector", "selector", { required: true, hint: "The part of the record's name before ._domainkey." }),
			textArea("Private key", "private_key", { required: true, spellcheck: "false", autocomplete: "off", hint: "An RSA key in PEM, without a passphrase." })],
		action: "Import key",
		submit: values => post(path`/domains/${name}/dkim/import`, values),
		done: "The key was imported.",
		after,
	});
}

function activateKey(name, key, after) {
	return change({
		title: `Activate ${key.selector}?`,
		text: "If its DNS record is published, this key signs from now on. Keep the previous key's record for two weeks.",
		fields: checkbox("Do not check the record", "force", { hint: "Other sites may refuse mail until it is published." }),
		action: "Activate",
		submit: values => post(path`/domains/${name}/dkim/activate`, values),
		done: `${key.selector} is now the active key.`,
		after,
	});
}

function keyCard(name, keys, reload) {
	const waits = keys.some(key => key.state === "waiting");
	const actions = [rowButton("Import", "a key", () => importKey(name, reload)),
		keys.length ? !waits && rowButton("Rotate", "the key", () => rotateKey(name, reload)) : rowButton("Create", "a key", () => createKey(name, reload))];

	return card("DKIM keys", { about: "The active key signs the mail of this domain.", actions }, keys.length ? table([
		{ title: "Selector", cell: key => h("code", key.selector) },
		{ title: "State", cell: key => state(...KEY_STATES[key.state]) },
		{ title: "Since", cell: key => time(key.since) },
		waits && { kind: "actions", cell: key => key.state === "waiting" && rowButton("Activate", key.selector, () => activateKey(name, key, reload)) },
	], keys) : empty("This domain has no key."));
}

const nameColumn = { title: "Name", cell: record => [h("code", record.name), h("p.hint", record.purpose)] };
const typeColumn = { title: "Type", kind: "tight", cell: record => h("code", record.type) };
const valueOf = record => record.value && copyable(record.value, `the ${record.type} record of ${record.name}`);

function neededRecords({ items, optional, notes }) {
	return [...notes.map(note => h("p.hint", note)), table([nameColumn, typeColumn, { title: "Value", kind: "long", cell: valueOf }], [...items, ...optional])];
}

const isUnused = record => record.optional && record.state === "missing";

function checkedRecords({ items, missing, different, unknown }) {
	const findings = record => record.state !== "right" && [record.found && h("p.hint", "Found: ", h("code", record.found)), record.detail && h("p.hint", record.detail)];
	const summary = missing + different > 0 ? banner("warning", `${count(missing + different, "record is", "records are")} missing or different.`)
		: unknown > 0 ? banner("notice", `${count(unknown, "record")} could not be checked.`) : banner("ok", "All needed records are published.");

	return [h("div", { role: "status" }, summary), table([
		nameColumn,
		typeColumn,
		{ title: "State", kind: "tight", cell: record => isUnused(record) ? state("unknown", "Optional") : state(...RECORD_STATES[record.state]) },
		{ title: "Value", kind: "long", cell: record => [valueOf(record) || record.state === "right" && h("code", record.found), findings(record)] },
	], items)];
}

export function dnsCards(name) {
	const records = h("div");
	const showNeeded = () => replace(records, loaded(() => get(path`/domains/${name}/dns`), neededRecords));
	const check = () => replace(records, loaded(() => get(path`/domains/${name}/dns/check`, {}, { timeoutMs: CHECK_MS }), checkedRecords));
	const keys = loaded(() => get(path`/domains/${name}/dkim`), ({ items }, reload) => keyCard(name, items, () => {
		showNeeded();
		return reload();
	}));

	showNeeded();
	return [h("div.dkim", keys),
		h("div.dns", card("DNS records", { about: "Publish these records in the domain's zone.", actions: button("Check the DNS", check, { kind: "small" }) }, records))];
}
