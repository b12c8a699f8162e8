// The view of the user's calendars and address books.

import { collectionCards } from "../shared/collections.js";
import { h } from "../shared/dom.js";
import { card, copyable, facts, heading } from "../shared/widgets.js";

const urlOf = address => new URL(address, location.origin).href;

export function showCalendars({ caller }) {
	return [heading("Calendars and contacts", { about: "Use them on your phone and computer, and share them with others." }),
		card("Set up an app", {},
			h("p", "Add a CalDAV account for calendars, or a CardDAV account for contacts. Log in with your password or an ",
				h("a", { href: "#/app-passwords" }, "app password"), "."),
			facts([["Server address", copyable(urlOf("/dav/"), "the server address")], ["User name", caller.name]])),
		collectionCards("/account", urlOf),
		h("p", h("a", { href: "#/deleted" }, "Get back a deleted or changed event or contact"))];
}
