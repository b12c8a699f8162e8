// The list of users, and the dialog that creates one.

import { path, post } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field } from "../shared/form.js";
import { ago, day } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, button, card, heading, quiet, usage } from "../shared/widgets.js";
import { addButton, change, go, link, newPasswordField, parseSize, qualified, serverField, sizeField, userLink, withoutEmpty } from "./parts.js";
import { createTeamMailbox } from "./team.js";

export function userBadges(user) {
	return [user.disabled && badge("critical", user.locked ? "Locked" : "Disabled"), user.held && badge("warning", "Held"),
		user.state === "new" && badge("warning", "Waiting for its server"), user.state === "empty" && badge("unknown", "No INBOX")]
		.filter(Boolean).map(element => [" ", element]);
}

// DOMAIN, if given, is added to a name that has none.
export function createUser(caller, domain = caller.domain) {
	return change({
		title: "New user",
		fields: [
			field("Name", "name", { required: true, hint: domain ? `@${domain} is added if you leave it out.` : "For example ann or ann@example.com." }),
			field("Display name", "display_name", { autocapitalize: "words" }),
			newPasswordField("Password", { hint: "Leave it empty if another service, such as LDAP, checks the logins." }),
			sizeField("Quota", "quota", null, "the domain's default"),
			caller.role === "admin" && serverField({ any: "Choose automatically" }),
		],
		action: "Create user",
		submit: values => post("/users", withoutEmpty({ ...values, name: qualified(values.name, { domain }), quota: parseSize(values.quota) })),
		done: user => `${user.name} was created.`,
		after: user => go(path`/users/${user.name}`),
	});
}

export function usersPage({ caller, query }) {
	const filter = { domain: query.domain, blocked: query.blocked, sort: query.sort, reverse: query.reverse, usage: true };
	const remember = () => rememberQuery({ ...filter, usage: null, q: query.q });

	// The API sorts names in ascending order, and figures in descending order.
	function sortable(key) {
		const isChosen = () => (filter.sort ?? "name") === key;
		function onSort() {
			Object.assign(filter, { reverse: isChosen() && !filter.reverse || null, sort: key });
			remember();
			list.restart();
		}
		return { onSort, sorted: () => isChosen() ? (key === "name") === !filter.reverse ? "ascending" : "descending" : null };
	}
	function onchange({ target }) {
		filter.blocked = target.checked || null;
		remember();
		list.restart();
	}
	function onSearch(q) {
		query.q = q;
		remember();
	}
	const list = pagedList({
		route: "/users",
		query: filter,
		search: "Search users",
		q: query.q,
		onSearch,
		tools: checkbox("Only disabled or held", "blocked", { checked: Boolean(query.blocked), onchange }),
		none: "There are no such users.",
		columns: [
			{ title: "Name", ...sortable("name"), cell: user => [userLink(user.name), userBadges(user)] },
			{ title: "Display name", cell: user => user.display_name && h("bdi", user.display_name) },
			{ title: "Storage", kind: "tight", ...sortable("used"), cell: user => user.used !== undefined && usage(user.used, user.quota) },
			{ title: "Last login", kind: "tight", ...sortable("last_login"), cell: user => user.last_login === null ? quiet("None noted") : user.last_login && ago(user.last_login) },
			{ title: "Server", kind: "tight minor", cell: user => user.server },
			{ title: "Created", kind: "number minor", cell: user => day(user.created) },
		],
	});
	return [heading(query.domain ? `Users of ${query.domain}` : "Users", {
		parent: query.domain && link("/users", "All users"),
		actions: [button("New team mailbox", () => createTeamMailbox(caller, query.domain)), addButton("New user", () => createUser(caller, query.domain))],
	}), card(null, {}, list)];
}
