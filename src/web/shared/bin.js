// Deleted events and contacts and their earlier versions, for the user's page and for the console.

import { post } from "./api.js";
import { formDialog, openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { field } from "./form.js";
import { ago, number, time } from "./format.js";
import { pagedList } from "./list.js";
import { notify } from "./notice.js";
import { badge, banner, button, card, facts, quiet, table } from "./widgets.js";

const REWIND_TIMEOUT_MS = 900000;

const titleOf = ({ title }) => title || "(no title)";

// BASE is the route of the user.
export function binCard(base) {
	const route = base + "/deleted-items";

	async function restore(item) {
		const { scheduled } = await post(route + "/restore", { id: item.id });
		notify(`“${titleOf(item)}” is back in ${item.collection_name}.` + (scheduled ? " The other participants are notified." : ""));
		await list.reload();
	}
	const list = pagedList({
		route,
		search: "Find an event or a contact",
		none: "No events or contacts were deleted or changed.",
		limit: 20,
		columns: [
			{ title: "Title", cell: item => h("div", h("strong", h("bdi", titleOf(item))), h("div", quiet(h("bdi", item.collection_name), ", saved ", time(item.saved)))) },
			{ title: "State", kind: "tight", cell: ({ state }) => state === "deleted" ? badge("warning", "Deleted") : badge("notice", "Earlier version") },
			{ title: "Removed", kind: "tight", cell: ({ removed }) => ago(removed) },
			{ kind: "actions", cell: item => button("Restore", () => restore(item), { kind: "small", label: `Restore ${titleOf(item)}` }) },
		],
	});
	return card("Events and contacts", { about: "To take back many changes together, use Rewind in the list of calendars and address books." }, list);
}

function rewindReport({ restored, reverted, removed, skipped, skips, complete }) {
	return [!complete && banner("warning", "The history of that time is incomplete. Items may be missing, and those that were added later stay."),
		facts([["Brought back", number(restored)], ["Changed back", number(reverted)], ["Removed", number(removed)], ["Skipped", number(skipped)]]),
		skips.length > 0 && table([{ title: "Skipped", cell: skip => h("bdi", titleOf(skip)) }, { title: "Reason", cell: skip => skip.reason }], skips)];
}

const sendRewind = (c, body) => post(c.route + "/rewind", body, { timeoutMs: REWIND_TIMEOUT_MS });
const planRewind = async (c, to) => ({ ...await sendRewind(c, { to, dry_run: true }), to });

async function confirmRewind(c, plan) {
	const result = await formDialog({
		title: `Rewind “${c.name}”?`,
		text: ["It returns to ", time(plan.to), " on all devices.", c.kind.isCalendar && " The participants of changed meetings are notified."],
		fields: rewindReport(plan),
		action: "Rewind",
		submit: () => sendRewind(c, { to: plan.to, partial: !plan.complete }),
	});
	if (!result)
		return;
	c.reload();
	const undo = await openDialog(`“${c.name}” was rewound`, close => [rewindReport(result),
		result.undo && h("p", `To undo this later, rewind to ${new Date(result.undo).toLocaleString()}.`),
		h("div.actions", button("Close", () => close()), result.undo && button("Undo", async () => close(await planRewind(c, result.undo))))]);
	if (undo)
		await confirmRewind(c, undo);
}

// C is a calendar or an address book, as in collections.js.
export async function rewind(c) {
	const plan = await formDialog({
		title: `Rewind “${c.name}”`,
		text: `Put this ${c.kind.noun} back as it was at an earlier time. The next step shows how much would change.`,
		fields: field("Date and time", "to", { type: "datetime-local", step: 1, required: true }),
		action: "Continue",
		submit: ({ to }) => planRewind(c, new Date(to).toISOString().replace(/\.\d+/, "")),
	});
	if (plan)
		await confirmRewind(c, plan);
}
