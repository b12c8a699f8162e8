// The list of groups, and the members of one group.

import { get, path, post, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { field, listOf, textArea } from "../shared/form.js";
import { number } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, button, card, heading } from "../shared/widgets.js";
import { addButton, change, commas, go, link, qualified, rowButton, userLink } from "./parts.js";

const memberField = required => textArea("Members", "members", { required, spellcheck: "false", hint: "One user in each line." });
const membersOf = (text, caller) => listOf(text).map(name => qualified(name, caller));

function createGroup(caller) {
	return change({
		title: "New group",
		fields: [field("Name", "name", { required: true }), memberField(false)],
		action: "Create group",
		submit: ({ name, members }) => post("/groups", { name: qualified(name, caller), members: membersOf(members, caller) }),
		done: group => `${group.name} was created.`,
		after: group => go(path`/groups/${group.name}`),
	});
}

export function groupsPage({ caller, query }) {
	return [heading("Groups", { actions: addButton("New group", () => createGroup(caller)) }), card(null, {}, pagedList({
		route: "/groups",
		search: "Search groups",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: "There are no groups. A group gives several users the same rights in folders.",
		columns: [
			{ title: "Name", cell: group => link(path`/groups/${group.name}`, group.name) },
			{ title: "Members", kind: "number", cell: group => number(group.members) },
		],
	}))];
}

function deleteGroup({ name }) {
	return change({
		title: `Delete ${name}?`,
		text: "Its members lose the rights that they have through this group.",
		action: "Delete group",
		danger: true,
		submit: () => remove(path`/groups/${name}`),
		done: `${name} was deleted.`,
		after: () => go("/groups"),
	});
}

// Calendars and address books have no page of their own.
const folderLink = name => /[/.]#(calendars|addressbooks)[/.]/.test(name) ? name : link(path`/folders/${name}`, name);

function memberCard(group, caller) {
	const route = path`/groups/${group.name}/members`;
	const add = () => change({
		title: `Add members to ${group.name}`,
		fields: memberField(true),
		action: "Add",
		submit: ({ members }) => post(route, { members: membersOf(members, caller) }),
		done: "The members were added.",
		after: list.reload,
	});
	const removeMember = member => change({
		title: `Remove ${member.name}?`,
		text: `The user loses the rights of ${group.name}, including any to send as a team.`,
		action: "Remove",
		submit: () => remove(route + path`/${member.deleted ? member.id : member.name}`),
		done: `${member.name} was removed.`,
		after: list.reload,
	});
	const list = pagedList({
		route,
		search: "Search members",
		none: "The group has no members.",
		columns: [
			{ title: "Name", cell: member => member.deleted ? [member.name, " ", badge("warning", "Deleted")] : userLink(member.name) },
			{ kind: "actions", cell: member => rowButton("Remove", member.name, () => removeMember(member)) },
		],
	});
	const about = group.folders.length > 0 && ["They have rights in ", commas(group.folders.map(folderLink)), "."];
	return card("Members", { about, actions: rowButton("Add", "members", add) }, list);
}

export function groupPage({ caller, names: [name] }) {
	return [heading(name, { parent: link("/groups", "All groups") }), loaded(() => get(path`/groups/${name}`), group =>
		[memberCard(group, caller), h("div.actions", button("Delete group", () => deleteGroup(group), { kind: "danger" }))])];
}
