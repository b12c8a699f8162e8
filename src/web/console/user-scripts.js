// A user's out-of-office reply, forwarding, senders and Sieve scripts.

import { get, getAll, patch, path, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field, listOf, textArea } from "../shared/form.js";
import { size, time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { notify } from "../shared/notice.js";
import { badge, button, card, facts, quiet, state } from "../shared/widgets.js";
import { change, rowButton, watchPage } from "./parts.js";
import { userSendersCard } from "./rules.js";
import { userTabs } from "./user-tabs.js";

const routeOf = (user, script) => path`/users/${user}/scripts/${script}`;
const editor = value => textArea("Script", "text", { value, rows: 14, class: "code", spellcheck: "false", required: true });

function create(user, after) {
	return change({
		title: "New script",
		kind: "wide",
		fields: [field("Name", "name", { required: true }), editor("")],
		action: "Save",
		async submit({ name, text }) {
			if ((await getAll(path`/users/${user}/scripts`)).some(script => script.name === name))
				throw new Error(`There is already a script named ${name}.`);
			return put(routeOf(user, name), { text });
		},
		done: "The script was saved. It is not active yet.",
		after,
	});
}

async function edit(user, { name }, after) {
	const isOnPage = watchPage();
	const script = await get(routeOf(user, name));
	return isOnPage() && change({
		title: `Edit ${name}`,
		kind: "wide",
		fields: editor(script.text),
		action: "Save",
		submit: values => put(routeOf(user, name), values),
		done: "The script was saved.",
		after,
	});
}

async function toggle(user, { name, active }, after) {
	await patch(routeOf(user, name), { active: !active });
	notify(`${name} is ${active ? "no longer" : "now"} active.`);
	await after();
}

function deleteScript(user, { name }, after) {
	return change({
		title: `Delete ${name}?`,
		text: "A deleted script cannot be restored here.",
		action: "Delete",
		danger: true,
		submit: () => remove(routeOf(user, name)),
		done: `${name} was deleted.`,
		after,
	});
}

export function editReply(user, { enabled, subject, text, start, end }, after) {
	return change({
		title: "Out-of-office reply",
		fields: [checkbox("Send the reply", "enabled", { checked: enabled }), field("Subject", "subject", { value: subject }),
			textArea("Message", "text", { value: text }),
			(start || end) && checkbox("Keep the dates that the user has set", "keepsDates", { checked: !end || new Date(end) > new Date() })],
		action: "Save",
		submit: ({ keepsDates, ...values }) => put(path`/users/${user}/vacation`, { ...values, start: keepsDates ? start : null, end: keepsDates ? end : null }),
		done: "The reply was saved.",
		after,
	});
}

function editForwarding(user, { addresses, keep_copy }, after) {
	return change({
		title: "Forwarding",
		fields: [textArea("Forward to", "addresses", { value: addresses.join("\n"), rows: 3, hint: "One address in each line. Leave it empty to stop forwarding." }),
			checkbox("Keep a copy", "keep_copy", { checked: keep_copy || !addresses.length })],
		action: "Save",
		submit: values => put(path`/users/${user}/forwarding`, { ...values, addresses: listOf(values.addresses) }),
		done: "The forwarding was saved.",
		after,
	});
}

export function describeReply({ enabled, active, start, end, problem }) {
	return !enabled ? quiet("Off") : [active ? "On" : "Not being sent now", start && [", from ", time(start)], end && [", until ", time(end)],
		problem && h("p", state("warning", problem))];
}

function describeForwarding({ addresses, keep_copy, problem }) {
	return !addresses.length ? quiet("Off") : [addresses.join(", "), quiet(keep_copy ? ", and a copy is kept" : ", and no copy is kept"),
		problem && h("p", state("warning", problem))];
}

function settingsCard(user) {
	const fetch = () => Promise.all([get(path`/users/${user}/vacation`), get(path`/users/${user}/forwarding`)]);
	return card("Reply and forwarding", {}, loaded(fetch, ([reply, forwarding], reload) => facts([
		["Out of office", describeReply(reply), rowButton("Change", "the reply", () => editReply(user, reply, reload))],
		["Forwarding", describeForwarding(forwarding), rowButton("Change", "the forwarding", () => editForwarding(user, forwarding, reload))],
	])));
}

export function userFiltersPage({ caller, names: [user] }) {
	const actions = script => [
		rowButton("Edit", script.name, () => edit(user, script, list.reload)),
		rowButton(script.active ? "Deactivate" : "Activate", script.name, () => toggle(user, script, list.reload)),
		!script.active && rowButton("Delete", script.name, () => deleteScript(user, script, list.reload))];
	const list = pagedList({
		route: path`/users/${user}/scripts`,
		none: "The user has no scripts.",
		columns: [
			{ title: "Name", cell: script => [h("strong", script.name), script.active && [" ", badge(script.problem ? "warning" : "ok", "Active")],
				script.problem && h("p", state("warning", script.problem))] },
			{ title: "Size", kind: "number", cell: script => size(script.bytes) },
			{ kind: "actions", cell: actions },
		],
	});
	return [userTabs(user, "/filters"), settingsCard(user), card("Sieve scripts", {
		about: "The active script filters the user's new mail.",
		actions: button("New script", () => create(user, list.reload), { kind: "small", symbol: "plus" }),
	}, list), userSendersCard(user, caller)];
}
