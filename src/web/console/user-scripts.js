// A user's out-of-office reply, forwarding, senders and Sieve scripts.

import { get, getAll, patch, path, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field, listOf, textArea } from "../shared/form.js";
import { size, time } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { notify } from "../shared/notice.js";
import { badge, banner, button, card, facts, quiet, state } from "../shared/widgets.js";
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

const acceptsResume = ({ pause_code }) => pause_code?.startsWith("disabled");
const RESUME_HINT = "It was set before the user was disabled, perhaps by an intruder.";

export function editReply(user, reply, after) {
	const { enabled, paused, subject, text, start, end } = reply;
	return change({
		title: "Out-of-office reply",
		fields: [checkbox("Send the reply", "enabled", { checked: enabled }), field("Subject", "subject", { value: subject }),
			textArea("Message", "text", { value: text }),
			(start || end) && checkbox("Keep the dates that the user has set", "keepsDates", { checked: !paused && (!end || new Date(end) > new Date()) }),
			paused && acceptsResume(reply) && checkbox("Resume the paused reply", "resume", { hint: RESUME_HINT + " A new message is sent in any case." })],
		action: "Save",
		submit: ({ keepsDates, ...values }) => put(path`/users/${user}/vacation`, { ...values, start: keepsDates ? start : null, end: keepsDates ? end : null }),
		done: "The reply was saved.",
		after,
	});
}

function editForwarding(user, forwarding, after) {
	const { addresses, paused_addresses, keep_copy } = forwarding;
	return change({
		title: "Forwarding",
		fields: [textArea("Forward to", "addresses", { value: addresses.join("\n"), rows: 3, hint: "One address in each line. Leave it empty to stop forwarding." }),
			checkbox("Keep a copy", "keep_copy", { checked: keep_copy || !addresses.length }),
			paused_addresses.length > 0 && acceptsResume(forwarding) && checkbox("Resume the paused forwarding", "resume", { hint: RESUME_HINT + " New addresses get mail in any case." })],
		action: "Save",
		submit: values => put(path`/users/${user}/forwarding`, { ...values, addresses: listOf(values.addresses) }),
		done: "The forwarding was saved.",
		after,
	});
}

const pausedBecause = (pause, ...subject) => [badge("warning", "Paused"), " ", subject, quiet(`because ${pause}`)];

export function describeReply({ enabled, active, paused, pause, start, end, problem }) {
	if (!enabled)
		return quiet("Off");
	if (paused)
		return pausedBecause(pause);
	return [active ? "On" : "Not being sent now", start && [", from ", time(start)], end && [", until ", time(end)],
		problem && h("p", state("warning", problem))];
}

// A copy is kept while any address is paused.
function describeForwarding({ addresses, paused_addresses, pause, keep_copy, problem, problem_code }) {
	const others = addresses.filter(address => !paused_addresses.includes(address));
	const hasPaused = paused_addresses.length > 0;
	const isStopped = problem && !["unreachable", "old_server"].includes(problem_code);

	if (addresses.length === 0)
		return quiet("Off");
	return [
		others.length > 0 && h("p", isStopped && [badge("warning", "Stopped"), " "], others.join(", "),
			!isStopped && quiet(keep_copy || hasPaused ? ", and a copy is kept" : ", and no copy is kept")),
		hasPaused && h("p", pausedBecause(pause, paused_addresses.join(", "), ", ")),
		problem && h("p", state("warning", problem)),
	];
}

function pauseBanner(setting) {
	const rest = acceptsResume(setting) ? "An address or a message that you set here now is in force." : "Nothing that you set here is sent for now.";
	return setting.pause && banner("notice", `The user's own forwarding and replies, also those of their script, are paused because ${setting.pause}. ${rest}`);
}

function settingsCard(user) {
	const fetch = () => Promise.all([get(path`/users/${user}/vacation`), get(path`/users/${user}/forwarding`)]);
	return card("Reply and forwarding", {}, loaded(fetch, ([reply, forwarding], reload) => [pauseBanner(forwarding), facts([
		["Out of office", describeReply(reply), rowButton("Change", "the reply", () => editReply(user, reply, reload))],
		["Forwarding", describeForwarding(forwarding), rowButton("Change", "the forwarding", () => editForwarding(user, forwarding, reload))],
	])]));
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
