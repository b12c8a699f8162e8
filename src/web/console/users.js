// The list of users, and the dialog that creates one.

import { path, post } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field } from "../shared/form.js";
import { day } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, card, heading } from "../shared/widgets.js";
import { addButton, change, go, link, newPasswordField, parseSize, qualified, serverField, sizeField, userLink, withoutEmpty } from "./parts.js";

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
	const filter = { domain: query.domain, blocked: query.blocked };
	const remember = () => rememberQuery({ ...filter, q: query.q });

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
			{ title: "Name", cell: user => [userLink(user.name), userBadges(user)] },
			{ title: "Display name", cell: user => user.display_name && h("bdi", user.display_name) },
			{ title: "Server", kind: "tight minor", cell: user => user.server },
			{ title: "Created", kind: "number minor", cell: user => day(user.created) },
		],
	});
	return [heading(query.domain ? `Users of ${query.domain}` : "Users", {
		parent: query.domain && link("/users", "All users"),
		actions: addButton("New user", () => createUser(caller, query.domain)),
	}), card(null, {}, list)];
}
