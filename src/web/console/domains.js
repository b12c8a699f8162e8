// The list of domains, and a domain's settings, administrators and DNS records.

import { get, patch, path, post, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { field } from "../shared/form.js";
import { size } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, banner, button, card, empty, facts, heading, quiet, usage } from "../shared/widgets.js";
import { createAlias } from "./aliases.js";
import { dnsCards } from "./domain-dns.js";
import { addButton, change, commas, go, link, parseSize, qualified, rowButton, serverField, sizeField, userField, userLink, withoutEmpty } from "./parts.js";
import { sendLimit } from "./sending.js";
import { createUser } from "./users.js";

function settingFields(domain) {
	return [sizeField("Quota of the domain", "quota", domain.quota), sizeField("Quota of new users", "user_quota", domain.user_quota),
		serverField({ any: "Any server", value: domain.server })];
}

function settingsOf({ quota, user_quota, server }) {
	return { quota: parseSize(quota), user_quota: parseSize(user_quota), server: server || null };
}

function createDomain() {
	return change({
		title: "New domain",
		fields: [field("Name", "name", { required: true, placeholder: "example.com" }), settingFields({})],
		action: "Create domain",
		submit: values => post("/domains", withoutEmpty({ name: values.name, ...settingsOf(values) })),
		done: domain => `${domain.name} was created.`,
		after: domain => go(path`/domains/${domain.name}`),
	});
}

function storage({ quota, used }) {
	return quota === null ? quiet("No limit") : used === null ? size(quota) : usage(used, quota);
}

export function domainsPage({ caller, query }) {
	const badges = domain => [domain.default && [" ", badge("notice", "Default")], !domain.has_postmaster && [" ", badge("warning", "No postmaster")]];
	return [heading("Domains", { actions: caller.role === "admin" && addButton("New domain", createDomain) }), card(null, {}, pagedList({
		route: "/domains",
		search: "Search domains",
		q: query.q,
		onSearch: q => rememberQuery({ q }),
		none: "There are no domains.",
		columns: [
			{ title: "Name", cell: domain => [link(path`/domains/${domain.name}`, domain.name), badges(domain)] },
			{ title: "Quota", cell: storage },
			{ title: "Administrators", cell: domain => commas(domain.admins.map(userLink)) },
		],
	}))];
}

function editSettings(domain, after) {
	return change({
		title: `Settings of ${domain.name}`,
		fields: settingFields(domain),
		action: "Save",
		submit(values) {
			const changed = Object.entries(settingsOf(values)).filter(([name, value]) => value !== domain[name]);
			return changed.length ? patch(path`/domains/${domain.name}`, Object.fromEntries(changed)) : true;
		},
		done: "The settings were saved.",
		after,
	});
}

function addAdmin({ name }, after) {
	return change({
		title: "Add an administrator",
		text: `An administrator manages the users, aliases and groups of ${name}, and can read their mail.`,
		fields: userField("User", "user", { domain: name }),
		action: "Add",
		submit: ({ user }) => put(path`/domains/${name}/admins/${qualified(user, { domain: name })}`),
		done: "The administrator was added.",
		after,
	});
}

function removeAdmin({ name }, user, after) {
	return change({
		title: `Remove ${user} as an administrator?`,
		text: "The user keeps their account, and is disconnected.",
		action: "Remove",
		submit: () => remove(path`/domains/${name}/admins/${user}`),
		done: `${user} is no longer an administrator.`,
		after,
	});
}

function deleteDomain({ name }) {
	return change({
		title: `Delete ${name}?`,
		text: "A domain can be deleted only when it has no users and no aliases.",
		action: "Delete domain",
		danger: true,
		submit: () => remove(path`/domains/${name}`),
		done: `${name} was deleted.`,
		after: () => go("/domains"),
	});
}

function settingsCard(domain, isAdmin, reload) {
	return card("Settings", { actions: isAdmin && rowButton("Change", "the settings", () => editSettings(domain, reload)) }, facts([
		["Quota", storage(domain)],
		["New users", [domain.user_quota === null ? "No quota" : `${size(domain.user_quota)} each`, `, on ${domain.server ?? "any server"}`]],
	]), sendLimit(path`/domains/${domain.name}`, isAdmin));
}

function adminCard(domain, isAdmin, reload) {
	const line = user => h("li", userLink(user), isAdmin && rowButton("Remove", user, () => removeAdmin(domain, user, reload)));
	return card("Administrators", { actions: isAdmin && !domain.default && rowButton("Add", "an administrator", () => addAdmin(domain, reload)) },
		domain.admins.length ? h("ul.lines", domain.admins.map(line)) : empty("Only the cluster's administrators manage this domain."));
}

export function domainPage({ caller, names: [name] }) {
	const isAdmin = caller.role === "admin";
	const render = (domain, reload) => [
		!domain.has_postmaster && banner("warning", h("p", `Nobody receives the mail to postmaster@${domain.name}, so it is deferred.`),
			button("Add an alias", () => createAlias(caller, { address: `postmaster@${domain.name}` }, reload), { kind: "small" })),
		h("div.columns.even", settingsCard(domain, isAdmin, reload), adminCard(domain, isAdmin, reload)),
		dnsCards(domain.name),
		isAdmin && h("div.actions", button("Delete domain", () => deleteDomain(domain), { kind: "danger" })),
	];
	const actions = [h("a.button", { href: path`#/users?domain=${name}` }, "Show users"), addButton("New user", () => createUser(caller, name))];

	return [heading(name, { parent: link("/domains", "All domains"), actions }), loaded(() => get(path`/domains/${name}`), render)];
}
