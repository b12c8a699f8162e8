// The list of aliases, and the targets of one alias.

import { get, patch, path, post, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field, listOf, textArea } from "../shared/form.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, button, card, facts, heading, quiet, table } from "../shared/widgets.js";
import { addButton, change, commas, go, link, qualified, rowButton, userLink } from "./parts.js";

const KINDS = { user: "User", alias: "Alias", folder: "Shared folder", forward: "Outside address", group: "Group", domain: "Domain", discard: "Discarded" };
const MAX_LISTED = 4;

function targetFields(value) {
	return [textArea("Deliver to", "targets", { value, rows: 3, spellcheck: "false", hint: "Users, other aliases, group:NAME or outside addresses, one in each line." }),
		field("Shared folder", "folder", { hint: "Optional. It also gets a copy of each message." })];
}

function targetsOf({ targets, folder }, caller) {
	const names = listOf(targets).map(name => qualified(name, caller));
	if (!names.length && !folder)
		throw new Error("Enter at least one recipient or a shared folder.");
	return { targets: names.length ? names : undefined, folders: folder ? [qualified(folder, caller)] : undefined };
}

// ADDRESS and TARGET are the initial values of the fields.
export function createAlias(caller, { address, target }, after) {
	return change({
		title: "New alias",
		fields: [field("Address", "address", { value: address, required: true, hint: "For example sales@example.com, or @example.com for a catch-all. If that is delivered to @example.org, it gets all addresses of that domain." }),
			targetFields(target)],
		action: "Create alias",
		submit: values => post("/aliases", { address: qualified(values.address, caller), ...targetsOf(values, caller) }),
		done: alias => `${alias.address} was created.`,
		after,
	});
}

// A row of facts for a user or an alias at ROUTE.
export function hiddenRow(route, hidden, after) {
	const edit = () => change({
		title: "Address book of the domain",
		fields: checkbox("Hide this address", "hidden", { checked: hidden, hint: "It still receives mail. The book is turned on at the domain's page." }),
		action: "Save",
		submit: values => patch(route, values),
		done: "The setting was saved.",
		after,
	});
	return ["Address book", hidden ? "Hidden" : quiet("Not hidden"), rowButton("Change", "the entry in the address book", edit)];
}

function targetName({ kind, target, deleted }) {
	if (target === null)
		return quiet(deleted ? `A deleted ${kind}` : "Outside your domain");
	if (deleted)
		return [target, " ", badge("warning", "Deleted")];
	if (kind === "group")
		return link(path`/groups/${target.slice("group:".length)}`, target);
	return kind === "user" ? userLink(target) : kind === "alias" ? link(path`/aliases/${target}`, target) : target;
}

function someTargets({ targets }) {
	return [commas(targets.slice(0, MAX_LISTED).map(targetName)), targets.length > MAX_LISTED && quiet(` and ${targets.length - MAX_LISTED} more`)];
}

function domainBadge({ address, targets }) {
	return address[0] === "@" && [" ", badge("notice", targets[0]?.kind === "domain" ? "Alias domain" : "Catch-all")];
}

export function aliasesPage({ caller, query }) {
	const create = () => createAlias(caller, {}, alias => go(path`/aliases/${alias.address}`));
	return [heading("Aliases", { actions: addButton("New alias", create) }), card(null, {}, pagedList({
		route: "/aliases",
		search: "Search aliases",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: "There are no aliases. An alias is a further address for one or more users.",
		columns: [
			{ title: "Address", cell: alias => [link(path`/aliases/${alias.address}`, alias.address), domainBadge(alias)] },
			{ title: "Delivered to", cell: someTargets },
		],
	}))];
}

function addTargets({ address }, caller, after) {
	return change({
		title: `Add recipients to ${address}`,
		fields: targetFields(""),
		action: "Add",
		submit: values => post(path`/aliases/${address}/targets`, targetsOf(values, caller)),
		done: "The recipients were added.",
		after,
	});
}

function removeTarget({ address, targets }, { kind, target }, reload) {
	const isLast = targets.length === 1;
	return change({
		title: `Remove ${target}?`,
		text: isLast ? `This is the last recipient, so ${address} is deleted too.` : `It no longer gets the mail to ${address}.`,
		action: "Remove",
		danger: isLast,
		submit: () => remove(path`/aliases/${address}/targets/${target}`, { folder: kind === "folder" || null }),
		done: `${target} was removed.`,
		after: isLast ? () => go("/aliases") : reload,
	});
}

function deleteAlias({ address }) {
	return change({
		title: `Delete ${address}?`,
		text: "Its recipients no longer get the mail to this address.",
		action: "Delete alias",
		danger: true,
		submit: () => remove(path`/aliases/${address}`),
		done: `${address} was deleted.`,
		after: () => go("/aliases"),
	});
}

export function aliasPage({ caller, names: [address] }) {
	return [heading(address, { parent: link("/aliases", "All aliases") }), loaded(() => get(path`/aliases/${address}`), (alias, reload) => [
		card("Recipients", { actions: rowButton("Add", "recipients", () => addTargets(alias, caller, reload)) }, table([
			{ title: "Recipient", cell: targetName },
			{ title: "Kind", kind: "tight", cell: target => KINDS[target.kind] },
			{ kind: "actions", cell: target => target.target && rowButton("Remove", target.target, () => removeTarget(alias, target, reload)) },
		], alias.targets)),
		address[0] !== "@" && card("Settings", {}, facts([hiddenRow(path`/aliases/${address}`, alias.hidden, reload)])),
		h("div.actions", button("Delete alias", () => deleteAlias(alias), { kind: "danger" })),
	])];
}
