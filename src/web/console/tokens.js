// The tokens with which programs use the API.

import { path, post, remove } from "../shared/api.js";
import { showDialog } from "../shared/dialog.js";
import { h } from "../shared/dom.js";
import { field, select } from "../shared/form.js";
import { ago, day } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { badge, card, copyable, heading, quiet } from "../shared/widgets.js";
import { addButton, change, rowButton, withoutEmpty } from "./parts.js";

const SCOPES = {
	users: "Users", domains: "Domains", aliases: "Aliases", groups: "Groups", quotas: "Quotas", rights: "Folders and rights",
	scripts: "Scripts", sessions: "Sessions", mail: "Deleted mail", calendars: "Calendars and contacts",
	audit: "Audit log", trace: "Trace", cluster: "Cluster",
};
const CLUSTER_SCOPES = ["trace", "cluster"];
const ACCESS = [["", "No access"], ["read", "Read"], ["write", "Read and write"]];
const LIFETIMES = [["30", "In 30 days"], ["90", "In 90 days"], ["365", "In a year"], ["", "Never"]];

function requestOf(values) {
	const scopes = Object.keys(SCOPES).filter(scope => values[scope]).map(scope => `${scope}:${values[scope]}`);
	if (!scopes.length)
		throw new Error("Give the token access to at least one subject.");
	return withoutEmpty({ name: values.name, scopes, domain: values.domain, expires_in_days: Number(values.days) || null });
}

function showSecret({ name, secret }) {
	return showDialog(`The token ${name}`, [h("p", "Copy it now, because it is not shown again. Send it as ", h("code", "Authorization: Bearer TOKEN"), "."),
		copyable(secret, "the token")]);
}

function createToken(caller, reload) {
	const isAdmin = caller.role === "admin";
	const scopes = Object.entries(SCOPES).filter(([scope]) => isAdmin || !CLUSTER_SCOPES.includes(scope));
	return change({
		title: "New token",
		kind: "wide",
		fields: [
			h("div.row", field("Name", "name", { required: true }), select("Expires", "days", LIFETIMES, { value: "90" }),
				isAdmin && field("Domain", "domain", { placeholder: "All domains" })),
			h("fieldset.scopes", h("legend.unseen", "Access"), h("div.row", scopes.map(([scope, label]) => select(label, scope, ACCESS)))),
		],
		action: "Create token",
		submit: values => post("/tokens", requestOf(values)),
		after: token => Promise.all([showSecret(token), reload()]),
	});
}

function revoke({ id, name }, after) {
	return change({
		title: `Revoke ${name}?`,
		text: "Programs that use this token can no longer use the API.",
		action: "Revoke",
		danger: true,
		submit: () => remove(path`/tokens/${id}`),
		done: `${name} was revoked.`,
		after,
	});
}

function expiry({ expires }) {
	return !expires ? quiet("Never") : new Date(expires) < new Date() ? badge("warning", "Expired") : ago(expires);
}

export function tokensPage({ caller }) {
	const list = pagedList({
		route: "/tokens",
		none: "There are no tokens.",
		columns: [
			{ title: "Name", cell: token => [h("strong", token.name), h("p.hint", token.id)] },
			{ title: "Access", cell: token => [token.scopes.map(scope => [badge("unknown", scope), " "]), token.domain && h("p.hint", `Only ${token.domain}`)] },
			{ title: "Owner", cell: token => token.owner },
			{ title: "Created", kind: "tight", cell: token => day(token.created) },
			{ title: "Expires", kind: "tight", cell: expiry },
			{ kind: "actions", cell: token => rowButton("Revoke", token.name, () => revoke(token, list.reload)) },
		],
	});
	return [heading("API tokens", {
		about: ["Tokens let your programs use the API, which ", h("a", { href: "/api/v1/openapi.json" }, "openapi.json"), " describes."],
		actions: addButton("New token", () => createToken(caller, list.reload)),
	}), card(null, {}, list)];
}
