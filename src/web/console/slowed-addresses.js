// The addresses whose logins are slowed after wrong passwords, for the cluster's administrators.

import { get, path, remove } from "../shared/api.js";
import { field } from "../shared/form.js";
import { duration, number } from "../shared/format.js";
import { loaded } from "../shared/load.js";
import { banner, button, card, empty, table } from "../shared/widgets.js";
import { change, rowButton } from "./parts.js";

export function slowedCard() {
	const unblock = value => change({
		title: "Unblock an address?",
		text: "All frontends forget its wrong passwords. New ones slow it again, unless you add it to the setting login_trusted_networks.",
		fields: [field("Address", "address", { value, required: true })],
		action: "Unblock",
		submit: ({ address }) => remove(path`/slowed-addresses/${address.trim()}`),
		done: ({ addresses }) => addresses.length > 0 ? `${addresses[0].address} is unblocked.` : "The address had no recent failures.",
		after: content.reload,
	});
	const render = ({ addresses, problem }) => [
		problem && banner("warning", problem),
		addresses.length === 0 ? !problem && empty("No address is slowed.") : table([
			{ title: "Address", cell: row => row.address },
			{ title: "Frontend", cell: row => row.frontend },
			{ title: "Failures", kind: "number", cell: row => number(row.failures) },
			{ title: "Next turn", kind: "number", cell: row => row.pause_s > 0 ? `In ${duration(row.pause_s)}` : "Now" },
			{ kind: "actions", cell: row => rowButton("Unblock", row.address, () => unblock(row.address)) },
		], addresses.toSorted((a, b) => b.failures - a.failures))];
	const content = loaded(() => get("/slowed-addresses"), render, { everyMs: 10000 });
	return card("Slowed addresses", {
		about: "Wrong passwords slow the logins of all users at an address. Each frontend shows the 100 with the most failures.",
		actions: button("Unblock an address", () => unblock(""), { kind: "small" }),
	}, content);
}
