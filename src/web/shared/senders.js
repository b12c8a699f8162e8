// The list of the senders that a user allows or blocks, with a form to add one.

import { get, put, remove } from "./api.js";
import { h } from "./dom.js";
import { field, form, select } from "./form.js";
import { loaded } from "./load.js";
import { notify } from "./notice.js";
import { badge, button, facts, quiet } from "./widgets.js";

export const SENDERS_HELP = "Mail from a blocked sender goes to Junk. Mail from an allowed sender does not, if SPF or DKIM confirms the sender. If their mail still goes to Junk, an administrator can allow their network.";

// ROUTE is that of the list in the API. FETCH may add the member `notes`, which maps each entry
// without effect to a function that renders the reason, and that gets the function with which to reload the list.
export function sendersView(route, fetch = () => get(route)) {
	const routeOf = sender => `${route}/${encodeURIComponent(sender)}`;

	return loaded(fetch, ({ senders, notes }, reload) => {
		async function add({ sender, action }) {
			await put(routeOf(sender), { action });
			notify(`${sender} is ${action === "allow" ? "allowed" : "blocked"}.`);
			await reload();
		}
		async function drop(sender) {
			await remove(routeOf(sender));
			notify(`${sender} was removed.`);
			await reload();
		}
		function describe({ sender, action }) {
			if (notes?.has(sender))
				return [badge("warning", "Allowed, no effect"), notes.get(sender)(reload)];
			return action === "allow" ? badge("ok", "Allowed") : badge("warning", "Blocked");
		}
		const row = ({ sender, action }) => [sender, describe({ sender, action }),
			button("Remove", () => drop(sender), { kind: "small", label: `Remove ${sender}` })];
		const fields = h("div.row", field("Address or domain", "sender", { required: true, inputmode: "email", placeholder: "name@example.org" }),
			select("Action", "action", [["block", "Block"], ["allow", "Allow"]]));
		return h("div.stack", senders.length ? facts(senders.map(row)) : h("p", quiet("No sender is allowed or blocked.")), form({ fields, action: "Add", submit: add }));
	});
}
