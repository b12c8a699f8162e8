// The list of rooms, which are accounts that accept invitations while they are free.

import { patch, path, post } from "../shared/api.js";
import { h } from "../shared/dom.js";
import { field } from "../shared/form.js";
import { pagedList } from "../shared/list.js";
import { card, heading } from "../shared/widgets.js";
import { addButton, change, link, qualified, rowButton, userLink, withoutEmpty } from "./parts.js";

function createRoom(caller, reload) {
	return change({
		title: "New room",
		text: "People book a room by inviting its address. It needs no password.",
		fields: [field("Name", "name", { required: true, hint: caller.domain ? `@${caller.domain} is added if you leave it out.` : "For example hall or hall@example.com." }),
			field("Display name", "display_name", { autocapitalize: "words" })],
		action: "Create room",
		submit: values => post("/users", withoutEmpty({ ...values, name: qualified(values.name, caller), room: true })),
		done: room => `${room.name} was created.`,
		after: reload,
	});
}

export function toggleRoom(user, reload) {
	return change({
		title: user.room ? `Stop using ${user.name} as a room?` : `Use ${user.name} as a room?`,
		text: user.room ? "Invitations are no longer answered automatically. The account and its bookings are kept."
			: "The account will accept invitations while it is free, and decline the others.",
		action: user.room ? "Stop" : "Use as a room",
		submit: () => patch(path`/users/${user.name}`, { room: !user.room }),
		done: `${user.name} is ${user.room ? "no longer" : "now"} a room.`,
		after: reload,
	});
}

export function roomsPage({ caller }) {
	const list = pagedList({
		route: "/users",
		query: { rooms: true },
		search: "Search rooms",
		none: "There are no rooms.",
		columns: [
			{ title: "Name", cell: room => userLink(room.name) },
			{ title: "Display name", cell: room => room.display_name && h("bdi", room.display_name) },
			{ title: "Bookings", cell: room => link(path`/users/${room.name}/calendars`, "Calendars") },
			{ kind: "actions", cell: room => rowButton("Unmark", room.name, () => toggleRoom(room, list.reload)) },
		],
	});
	return [heading("Rooms", { about: "A room accepts invitations while it is free.", actions: addButton("New room", () => createRoom(caller, list.reload)) }),
		card(null, {}, list)];
}
