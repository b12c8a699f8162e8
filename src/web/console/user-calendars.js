// A user's calendars and address books.

import { path } from "../shared/api.js";
import { collectionCards } from "../shared/collections.js";
import { userTabs } from "./user-tabs.js";

// The console has a port of its own, so it cannot complete a path.
const urlOf = address => address.startsWith("/") ? "https://SERVER" + address : address;

export function userCalendarsPage({ names: [name] }) {
	return [userTabs(name, "/calendars"), collectionCards(path`/users/${name}`, urlOf)];
}
