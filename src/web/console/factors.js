// An administrator's controls for the second factors of others.

import { get, path, put, remove } from "../shared/api.js";
import { FACTOR_COLUMNS, factorsPage } from "../shared/factors.js";
import { select } from "../shared/form.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { card, facts } from "../shared/widgets.js";
import { change, rowButton } from "./parts.js";

const RULES = { nobody: "Nobody", admins: "Administrators", everybody: "Everybody" };

// OWNER is the route of a domain, or "" for the site.
export function factorRuleCard(owner, mayChange = true) {
	const route = owner + "/factor-rule";
	const edit = (value, after) => change({
		title: "Require a second factor",
		text: "The passwords of these users immediately stop working in mail apps. Those who have no factor must add one at their next login.",
		fields: select("Required of", "required_of", Object.entries(RULES), { value }),
		action: "Save",
		submit: values => put(route, values),
		done: "The rule was saved.",
		after,
	});
	return card(`Second factors in this ${owner ? "domain" : "site"}`, {}, loaded(() => get(route), ({ required_of }, reload) =>
		facts([["Required of", RULES[required_of], mayChange && rowButton("Change", "who needs a second factor", () => edit(required_of, reload))]])));
}

export function userFactorCard(user) {
	const removeFactor = ({ id, name }) => change({
		title: `Remove ${name}?`,
		text: "Make sure that the request comes from the user. Without a factor, the password alone opens the account.",
		action: "Remove",
		danger: true,
		submit: () => remove(path`/users/${user}/factors/${id}`),
		done: `${name} was removed.`,
		after: list.reload,
	});
	const list = pagedList({
		route: path`/users/${user}/factors`,
		none: "The user has no second factor.",
		columns: [...FACTOR_COLUMNS, { kind: "actions", cell: factor => rowButton("Remove", factor.name, () => removeFactor(factor)) }],
	});
	return card("Second factors", {}, list);
}

export const adminFactorsPage = ({ caller }) => [factorsPage({ caller }), caller.role === "admin" && factorRuleCard("")];
