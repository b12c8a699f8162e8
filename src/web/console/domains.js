// The list of domains, and a domain's settings, administrators and DNS records.

import { get, patch, path, post, put, remove } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { checkbox, field, select } from "../shared/form.js";
import { size } from "../shared/format.js";
import { pagedList } from "../shared/list.js";
import { loaded } from "../shared/load.js";
import { rememberQuery } from "../shared/shell.js";
import { badge, banner, button, card, empty, facts, heading, quiet, usage } from "../shared/widgets.js";
import { createAlias } from "./aliases.js";
import { dnsCards } from "./domain-dns.js";
import { factorRuleCard } from "./factors.js";
import { addButton, change, commas, go, link, parseSize, qualified, rowButton, serverField, showJob, sizeField, userField, userLink, withoutEmpty } from "./parts.js";
import { sendLimit } from "./sending.js";
import { createUser } from "./users.js";

const STATES = {
	suspended: { label: "Suspended", text: "This domain is suspended. Its users cannot log in or send mail, but mail for them is still delivered." },
	deleting: { label: "Being deleted", text: "The deletion of this domain has not finished. If its job has failed, delete the domain again." },
};

function limitField(label, name, value) {
	return field(label, name, { type: "number", min: "0", value: String(value ?? ""), hint: "Leave it empty for no limit." });
}

function settingFields(domain) {
	return [sizeField("Quota of the domain", "quota", domain.quota), sizeField("Quota of new users", "user_quota", domain.user_quota),
		limitField("Limit on users", "max_users", domain.max_users), limitField("Limit on aliases", "max_aliases", domain.max_aliases),
		serverField({ any: "Any server", value: domain.server })];
}

function settingsOf({ quota, user_quota, max_users, max_aliases, server }) {
	const limit = text => text === "" ? null : Number(text);
	return { quota: parseSize(quota), user_quota: parseSize(user_quota), max_users: limit(max_users), max_aliases: limit(max_aliases), server: server || null };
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
	const badges = domain => [domain.default && [" ", badge("notice", "Default")], !domain.has_postmaster && [" ", badge("warning", "No postmaster")],
		STATES[domain.state] && [" ", badge("warning", STATES[domain.state].label)]];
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

function setAddressBook({ name, address_book: checked }, after) {
	return change({
		title: `Address book of ${name}`,
		fields: checkbox("Show the users to each other", "address_book", { checked,
			hint: "Everybody gets the read-only address book Colleagues, with the names and addresses of all users and aliases that are not hidden." }),
		action: "Save",
		submit: values => patch(path`/domains/${name}`, values),
		done: domain => `The address book is ${domain.address_book ? "on" : "off"}.`,
		after,
	});
}

// The number of days is shown, and required, only when it is chosen.
function expiryFields(folder, name, value) {
	const hasDays = typeof value === "number";
	const days = field(`Days in ${folder}`, name, { type: "number", min: "1", max: "3650", required: true, value: String(hasDays ? value : 30) });
	const show = isChosen => days.hidden = days.querySelector("input").disabled = !isChosen;
	show(hasDays);
	return [select(`Mail in ${folder}`, `${name}_choice`, [["default", "Follow the site's default"], ["never", "Never delete it"], ["days", "Delete it after some days"]],
		{ value: hasDays ? "days" : value ?? "default", onchange: event => show(event.target.value === "days") }), days];
}

function setExpiry(domain, after) {
	const chosen = (values, name) => ({ default: null, never: "never", days: Number(values[name]) })[values[`${name}_choice`]];
	return change({
		title: `Trash and Junk of ${domain.name}`,
		text: "This applies to all users of the domain. Older messages that are already in these folders will be deleted too: "
			+ "within an hour if you shorten the time, and after the chosen days if the folder has kept its mail until now.",
		fields: [expiryFields("Trash", "trash_expire_days", domain.trash_expire_days), expiryFields("Junk", "junk_expire_days", domain.junk_expire_days)],
		action: "Save",
		submit: values => patch(path`/domains/${domain.name}`,
			{ trash_expire_days: chosen(values, "trash_expire_days"), junk_expire_days: chosen(values, "junk_expire_days") }),
		done: "The settings were saved.",
		after,
	});
}

function expiryText(days) {
	if (days === null)
		return quiet("The site's default");
	return days === "never" ? "Never deleted" : `Deleted after ${days} ${days === 1 ? "day" : "days"}`;
}

function addAdmin({ name, admins_keep_names: keepsNames }, after) {
	const warning = !keepsNames && banner("warning", h("p", "Choose a separate account without mail. For an administrator, names such as Sent mean shared folders, "
		+ "so their client may save private mail there. The settings domain_admins_keep_names: yes and defaultacl: none prevent that."));
	return change({
		title: "Add an administrator",
		text: `An administrator manages the users, aliases and groups of ${name}, and can read their mail.`,
		fields: [warning, userField("User", "user", { domain: name })],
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

function suspendDomain({ name }, after) {
	return change({
		title: `Suspend ${name}?`,
		text: "Its users and administrators are disconnected, and cannot log in, send or forward mail. Mail for them is still delivered.",
		action: "Suspend",
		danger: true,
		submit: () => post(path`/domains/${name}/suspend`),
		done: `${name} was suspended.`,
		after,
	});
}

function resumeDomain({ name }, after) {
	return change({
		title: `Resume ${name}?`,
		text: "Its users can log in again, except for those who are disabled or locked individually.",
		action: "Resume",
		submit: () => post(path`/domains/${name}/resume`),
		done: `${name} was resumed.`,
		after,
	});
}

function deleteDomain({ name, state }) {
	return change({
		title: `Delete ${name}?`,
		text: "A domain that has users, aliases, groups or folders is deleted only if you erase them too.",
		fields: [field("Type the domain's name to confirm", "confirm", { required: true }),
			checkbox("Erase all its users and mail", "purge", { checked: state === "deleting", hint: "They cannot be restored afterwards." })],
		action: "Delete domain",
		danger: true,
		submit({ confirm, purge }) {
			if (confirm !== name)
				throw new Error(`The name must be ${name}.`);
			return purge ? post(path`/domains/${name}/purge`, { confirm }) : remove(path`/domains/${name}`);
		},
		done: job => job.id ? `${name} is being deleted.` : `${name} was deleted.`,
		after: job => job.id ? showJob(job) : go("/domains"),
	});
}

function domainActions(domain, reload) {
	return h("div.actions",
		domain.state === "active" && button("Suspend domain", () => suspendDomain(domain, reload)),
		domain.state === "suspended" && button("Resume domain", () => resumeDomain(domain, reload)),
		button("Delete domain", () => deleteDomain(domain), { kind: "danger" }));
}

function countOf(count, max) {
	return max === null ? quiet("No limit") : `${count} of ${max}`;
}

function settingsCard(domain, isAdmin, reload) {
	return card("Settings", { actions: isAdmin && rowButton("Change", "the settings", () => editSettings(domain, reload)) }, facts([
		["Quota", storage(domain)],
		["Users", countOf(domain.users, domain.max_users)],
		["Aliases", countOf(domain.aliases, domain.max_aliases)],
		["New users", [domain.user_quota === null ? "No quota" : `${size(domain.user_quota)} each`, `, on ${domain.server ?? "any server"}`]],
		["Address book", domain.address_book ? "Users see each other" : quiet("Off"), rowButton("Change", "the address book", () => setAddressBook(domain, reload))],
		["Mail in Trash", expiryText(domain.trash_expire_days), rowButton("Change", "the expiry of Trash", () => setExpiry(domain, reload))],
		["Mail in Junk", expiryText(domain.junk_expire_days), rowButton("Change", "the expiry of Junk", () => setExpiry(domain, reload))],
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
		STATES[domain.state] && banner("warning", h("p", STATES[domain.state].text)),
		!domain.has_postmaster && banner("warning", h("p", `Nobody receives the mail to postmaster@${domain.name}, so it is deferred.`),
			button("Add an alias", () => createAlias(caller, { address: `postmaster@${domain.name}` }, reload), { kind: "small" })),
		h("div.columns.even", settingsCard(domain, isAdmin, reload), adminCard(domain, isAdmin, reload)),
		factorRuleCard(path`/domains/${domain.name}`, isAdmin),
		dnsCards(domain.name),
		isAdmin && !domain.default && domainActions(domain, reload),
	];
	const actions = [h("a.button", { href: path`#/users?domain=${name}` }, "Show users"), addButton("New user", () => createUser(caller, name))];

	return [heading(name, { parent: link("/domains", "All domains"), actions }), loaded(() => get(path`/domains/${name}`), render)];
}
