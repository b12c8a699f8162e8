// Who can open a user's folders and send as them, for that user's page and for the console.

import { get, path, put, remove } from "./api.js";
import { formDialog } from "./dialog.js";
import { h } from "./dom.js";
import { checkbox, field, select } from "./form.js";
import { number } from "./format.js";
import { loaded } from "./load.js";
import { notify } from "./notice.js";
import { badge, button, card, empty, facts, quiet, table } from "./widgets.js";

const ACCESS = { read: "Can read", write: "Can read and change" };
const SCOPES = { all: "All folders, also new ones", inbox: "The inbox, and new folders below it" };
const UNCHANGED = "unchanged";

export const READ_STATE_HINT = "A message that one person reads is read for all.";

// In these functions a PERSON is an item of the API's list of shares, which may lack all members except WHO, with SENDS.

function peopleOf({ shares }, { send_as }) {
	const people = new Map(shares.map(share => [share.who, { ...share, sends: false }]));
	for (const who of send_as)
		people.set(who, { ...people.get(who), who, sends: true });
	return [...people.values()];
}

// Rights that a mail program has set for single folders cannot be expressed in the form.
const hasOwnRights = ({ access, scope }) => Boolean(access) && !(access in ACCESS && scope in SCOPES);

function accessFields(person) {
	const choices = [...Object.entries(ACCESS), ["none", "No access"]];
	const access = hasOwnRights(person) ? UNCHANGED : person.access ?? (person.sends ? "none" : "read");
	const scope = select("Folders", "scope", Object.entries(SCOPES), { value: person.scope, disabled: !(access in ACCESS) });
	const onchange = ({ target }) => scope.querySelector("select").disabled = !(target.value in ACCESS);

	if (hasOwnRights(person))
		choices.unshift([UNCHANGED, "Keep the present rights"]);
	return [select("Access", "access", choices, { value: access, onchange }), scope,
		checkbox("May send as this address", "sends", { checked: person.sends })];
}

// BASE is the route of the owner. DID_SEND is the former state, since nothing that is missing can be removed.
export async function setAccess(base, who, { access, scope, sends }, didSend = false) {
	if (didSend && !sends)
		await remove(base + path`/send-as/${who}`);
	if (access === "none")
		await remove(base + path`/shares/${who}`);
	else if (access !== UNCHANGED)
		await put(base + path`/shares/${who}`, { access, only_inbox: scope === "inbox" });
	if (sends && !didSend)
		await put(base + path`/send-as/${who}`, {});
}

// A failed dialog may have made a part of its changes, so the page is loaded again in any case.
async function changeSharing(reload, done, dialog) {
	if (await formDialog(dialog))
		notify(done);
	await reload();
}

// A name without a domain means a colleague of the owner.
function inOwnersDomain(who, owner) {
	const needsDomain = owner.includes("@") && !who.includes("@") && who !== "anyone";
	return needsDomain ? who + owner.slice(owner.lastIndexOf("@")) : who;
}

const findPerson = (people, who) => people.find(person => person.who.toLowerCase() === who.toLowerCase());

function addPerson({ base, owner, people, reload }) {
	return changeSharing(reload, "The access was granted.", {
		title: "Give access",
		fields: [field("User or group", "who", { required: true, hint: "A colleague's name or address, or group:NAME." }), accessFields({})],
		action: "Give access",
		submit({ who, ...values }) {
			if (values.access === "none" && !values.sends)
				throw new Error("Choose an access, or allow sending.");
			const name = inOwnersDomain(who, owner);
			return setAccess(base, name, values, findPerson(people, name)?.sends);
		},
	});
}

function editPerson({ base, reload }, person) {
	return changeSharing(reload, "The access was changed.", {
		title: `Access of ${person.who}`,
		fields: accessFields(person),
		action: "Save",
		submit: values => setAccess(base, person.who, values, person.sends),
	});
}

function removePerson({ base, reload }, person) {
	const isDenial = person.access === "denied";
	return changeSharing(reload, "The entry was removed.", {
		title: isDenial ? `End the denial for ${person.who.slice(1)}?` : `Remove ${person.who}?`,
		text: isDenial ? "They get the rights that other entries grant them." : "They keep only the rights that they have through a group.",
		action: "Remove",
		danger: true,
		submit: () => setAccess(base, person.who, { access: "none", sends: false }, person.sends),
	});
}

function describeAccess({ access }) {
	if (access === "denied")
		return badge("critical", "Denied");
	return ACCESS[access] ?? quiet(access ? "Cannot read" : "None");
}

function describeFolders({ scope, folders, folder_count }) {
	if (scope !== "some")
		return SCOPES[scope];
	return [h("bdi", folders.join(", ")), folder_count > folders.length && ` and ${number(folder_count - folders.length)} more`];
}

function peopleTable(view, nameOf) {
	const smallButton = (text, person, action) => button(text, () => action(view, person), { kind: "small", label: `${text} ${person.who}` });
	const isEditable = ({ who, access }) => access !== "denied" && who !== "anyone";

	return view.people.length === 0 ? empty("Nobody else has access.") : table([
		{ title: "User or group", cell: ({ who }) => nameOf(who.replace(/^-/, "")) },
		{ title: "Access", cell: describeAccess },
		{ title: "Folders", kind: "long", cell: describeFolders },
		{ title: "Sends as this address", cell: ({ sends }) => sends ? "Yes" : quiet("No") },
		{ kind: "actions", cell: person => [isEditable(person) && smallButton("Change", person, editPerson), smallButton("Remove", person, removePerson)] },
	], view.people);
}

// BASE is the route of the user OWNER. NAME_OF shows a user or group.
export function peopleCard(base, owner, nameOf = who => h("bdi", who)) {
	const fetch = () => Promise.all([get(base + "/shares"), get(base + "/send-as")]);
	return loaded(fetch, ([shares, senders], reload) => {
		const view = { base, owner, people: peopleOf(shares, senders), reload };
		return card("People with access", {
			about: "Shared folders appear in their mail programs automatically. Administrators can open all folders too.",
			actions: button("Give access", () => addPerson(view), { symbol: "plus" }),
		}, peopleTable(view, nameOf));
	});
}

// A row for facts(). ROUTE is that of the setting.
export function readStateRow(route, { read_state }, reload) {
	const edit = () => changeSharing(reload, "The read state was changed.", {
		title: "Read state",
		fields: checkbox("Share the read state", "shared", { checked: read_state === "shared", hint: READ_STATE_HINT }),
		action: "Save",
		submit: ({ shared }) => put(route, { read_state: shared ? "shared" : "separate" }),
	});
	return ["Read state", read_state === "shared" ? "Shared by all" : "Each person has their own", button("Change", edit, { kind: "small", label: "Change the read state" })];
}

// REPLY_ROW(reply, reload) gives the row of the automatic reply.
export function teamworkCard(base, replyRow) {
	const fetch = () => Promise.all([get(base + "/read-state"), get(base + "/vacation")]);
	return card("Working together", {}, loaded(fetch, ([readState, reply], reload) =>
		facts([readStateRow(base + "/read-state", readState, reload), replyRow(reply, reload)])));
}
