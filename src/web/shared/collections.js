// The calendars and address books of one user, for that user's page and for the console.

import { download, getAll, patch, path, post, put, randomHex, remove, upload } from "./api.js";
import { rewind } from "./bin.js";
import { formDialog, showDialog } from "./dialog.js";
import { h } from "./dom.js";
import { checkbox, field, form, select } from "./form.js";
import { count, number, size } from "./format.js";
import { loaded } from "./load.js";
import { notify } from "./notice.js";
import { badge, banner, button, card, copyable, empty, facts, quiet, table } from "./widgets.js";

const MAX_FILE_BYTES = 64 * 1024 * 1024;
const MAX_REFUSALS_SHOWN = 50;
const DEFAULT_COLOR = "#3366cc";
const ACCESS = { read: "Can read", write: "Can read and change" };
const KINDS = [
	{ route: "/calendars", title: "Calendars", noun: "calendar", item: "entry", items: "entries", extension: ".ics", type: "text/calendar", isCalendar: true },
	{ route: "/address-books", title: "Address books", noun: "address book", item: "contact", items: "contacts", extension: ".vcf", type: "text/vcard" },
];

// In these functions C is an item of the API's list, with its KIND and ROUTE, and with reload() for that list.

const smallButton = (c, text, action, kind = "") => button(text, () => action(c), { kind: `small ${kind}`, label: `${text} ${c.name}` });
// Clients may append an opacity, or store any text.
const colorOf = ({ color }) => /^#[0-9a-f]{6}/i.exec(color ?? "")?.[0].toLowerCase();

function swatch(color) {
	const element = h("span.swatch");
	element.style.backgroundColor = color;
	return element;
}

function settingFields(kind, current = {}) {
	return [field("Name", "name", { value: current.name, required: true, maxlength: 80, autocapitalize: "sentences" }),
		kind.isCalendar && field("Color", "color", { type: "color", value: colorOf(current) ?? DEFAULT_COLOR })];
}

async function changeAndReload(reload, done, dialog) {
	if (await formDialog(dialog)) {
		notify(done);
		await reload();
	}
}

function create(kind, route, reload) {
	const id = randomHex(8);
	return changeAndReload(reload, `The ${kind.noun} was created.`, {
		title: `New ${kind.noun}`,
		fields: settingFields(kind),
		action: "Create",
		submit: values => post(route, { id, ...values }),
	});
}

function edit(c) {
	return changeAndReload(c.reload, `The ${c.kind.noun} was changed.`, {
		title: `Edit “${c.name}”`,
		fields: settingFields(c.kind, c),
		action: "Save",
		submit: ({ name, color }) => patch(c.route, { name, color: color === colorOf(c) ? undefined : color }),
	});
}

function destroy(c) {
	return changeAndReload(c.reload, `The ${c.kind.noun} was deleted.`, {
		title: `Delete “${c.name}”?`,
		text: `It has ${count(c.items, c.kind.item, c.kind.items)}. It disappears from all devices, and for everyone it is shared with.`
			+ (c.kind.isCalendar ? " Its coming meetings are cancelled or declined for people and rooms on this site." : ""),
		fields: c.kind.isCalendar ? [checkbox("Also notify outside participants by mail", "send_mail")] : [],
		action: "Delete",
		danger: true,
		focusesCancel: true,
		submit: ({ send_mail }) => remove(c.route, send_mail ? { send_mail } : {}),
	});
}

async function share(c) {
	const routeOf = name => c.route + path`/shares/${name}`;
	const stopButton = name => button("Remove", () => remove(routeOf(name)).then(list.reload), { kind: "small danger", label: `Remove ${name}` });
	const list = loaded(c.fetch, ({ shares }) => shares.length === 0 ? empty("It is not shared with anyone.") : table([
		{ title: "Shared with", cell: entry => h("bdi", entry.with) },
		{ title: "Access", cell: entry => ACCESS[entry.access] },
		{ kind: "actions", cell: entry => stopButton(entry.with) },
	], shares));
	const adder = form({
		fields: [field("User or group", "name", { required: true, hint: "A user's name or address, or group:NAME." }),
			select("Access", "access", Object.entries(ACCESS))],
		action: "Share",
		async submit({ name, access }) {
			await put(routeOf(name), { access });
			adder.reset();
			await list.reload();
		},
	});

	await showDialog(`Share “${c.name}”`, [list, adder]);
	await c.reload();
}

function feedControls(c, feed, reload) {
	const publish = renew => put(c.route + "/feed", { renew }).then(reload);

	if (!feed)
		return h("div.actions", button("Create a link", () => publish(false), { kind: "primary" }));
	return [copyable(c.urlOf(feed), "the link"), h("p.hint", "Replacing or revoking the link ends all subscriptions to it."),
		h("div.actions", button("Replace the link", () => publish(true)),
			button("Revoke the link", () => remove(c.route + "/feed").then(reload), { kind: "danger" }))];
}

async function showFeed(c) {
	await showDialog(`Link to “${c.name}”`, [h("p", "Anyone who has the link can subscribe to this calendar and read it, without a password."),
		loaded(c.fetch, ({ feed }, reload) => feedControls(c, feed, reload))]);
	await c.reload();
}

function importReport({ added, replaced, unchanged, outdated, refused, refusals }) {
	const shown = refusals.slice(0, MAX_REFUSALS_SHOWN);
	return [facts([["Added", number(added)], ["Replaced", number(replaced)], ["Unchanged", number(unchanged)],
		["Older versions skipped", number(outdated ?? 0)], ["Refused", number(refused)]]),
		refused > 0 && [banner("warning", `${count(refused, "item")} could not be imported.`, refused > shown.length && ` The first ${shown.length} are listed.`),
			table([{ title: "Item", cell: ({ title, uid }) => h("bdi", title || uid || "Unknown") }, { title: "Reason", kind: "long", cell: ({ reason }) => reason }], shown)]];
}

async function importFile(c) {
	const chooser = field("File", "file", { type: "file", required: true, accept: `${c.kind.extension},${c.kind.type}`, hint: `Up to ${size(MAX_FILE_BYTES)}.` });
	const report = await formDialog({
		title: `Import into “${c.name}”`,
		text: `The ${c.kind.items} of the ${c.kind.extension} file are added, and replace their earlier versions.${c.kind.isCalendar ? " No invitations are sent." : ""}`,
		fields: [chooser, checkbox("Also replace newer versions", "replace_newer")],
		action: "Import",
		submit(values) {
			const [file] = chooser.querySelector("input").files;
			if (file.size > MAX_FILE_BYTES)
				throw new Error(`The file is larger than ${size(MAX_FILE_BYTES)}.`);
			return upload(c.route + "/import", file, c.kind.type, { replace_newer: values.replace_newer || undefined });
		},
	});

	c.reload();
	if (report)
		await showDialog(`Imported into “${c.name}”`, importReport(report), { kind: report.refused > 0 && "wide" });
}

const exportFile = c => download(c.route + "/export", c.name + c.kind.extension);
const showAddress = c => showDialog(`Address of “${c.name}”`,
	[h("p", `For apps that ask for the address of each ${c.kind.noun}. It needs a login.`), copyable(c.urlOf(c.url), "the address")]);

function entry(c) {
	return h("li.collection",
		h("div", h("h3", colorOf(c) && swatch(colorOf(c)), h("bdi", c.name)),
			h("p", quiet(`${count(c.items, c.kind.item, c.kind.items)}, ${size(c.bytes)}`),
				c.shares.length > 0 && [" ", badge("notice", "Shared")], c.feed && [" ", badge("warning", "Public link")])),
		h("div.actions", smallButton(c, "Edit", edit), smallButton(c, "Share", share), c.kind.isCalendar && smallButton(c, "Publish", showFeed),
			smallButton(c, "Import", importFile), smallButton(c, "Export", exportFile),
			button("Address", () => showAddress(c), { kind: "small", label: `Address of ${c.name}` }),
			smallButton(c, "Rewind", rewind), smallButton(c, "Delete", destroy, "danger")));
}

function kindCard(kind, base, urlOf) {
	const route = base + kind.route;
	const fetchAll = () => getAll(route);

	async function fetchOne(id) {
		const found = (await fetchAll()).find(item => item.id === id);
		if (!found)
			throw new Error(`This ${kind.noun} no longer exists.`);
		return found;
	}
	const list = loaded(fetchAll, (items, reload) => items.length === 0 ? empty("There are none.") : h("ul.collections",
		items.sort((a, b) => a.name.localeCompare(b.name))
			.map(item => entry({ ...item, kind, reload, urlOf, route: route + path`/${item.id}`, fetch: () => fetchOne(item.id) }))));

	return card(kind.title, { actions: button(`New ${kind.noun}`, () => create(kind, route, list.reload), { symbol: "plus" }) }, list);
}

// BASE is the route of the user. URL_OF completes an address of the API, which may be only a path.
export const collectionCards = (base, urlOf) => KINDS.map(kind => kindCard(kind, base, urlOf));
