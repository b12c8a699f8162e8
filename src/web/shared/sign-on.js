// Single sign-on. The browser leaves for the provider, and returns to the page with a code, which the page sends to the API.
// To log in again without losing what was typed, a second window makes that trip and reports back.

import { get, post, randomHex } from "./api.js";
import { h } from "./dom.js";
import { button } from "./widgets.js";

const TRIP_KEY = "roost-sign-on";
const LABEL = "Log in with single sign-on";
// Anybody can make a link with an error, so the page shows only texts of its own.
const ERRORS = new Map([
	["access_denied", "The login was cancelled or refused at the provider of single sign-on."],
	["temporarily_unavailable", "The provider of single sign-on is not available. Try again later."],
]);
const OTHER_ERROR = "The provider of single sign-on has refused the request. Ask your administrator to check its settings.";

const startUrl = again => "/api/v1/login/sso?" + new URLSearchParams({ origin: location.origin, ...again && { again: 1 } });

function leave() {
	sessionStorage.setItem(TRIP_KEY, JSON.stringify({ hash: location.hash }));
	location.assign(startUrl(false));
}

// A new window gets a copy of sessionStorage. It answers by a channel, because the provider may cut it off from its opener.
function openWindow(again, done) {
	const channel = new BroadcastChannel(randomHex(16));

	channel.onmessage = () => {
		channel.close();
		done();
	};
	sessionStorage.setItem(TRIP_KEY, JSON.stringify({ channel: channel.name }));
	const opened = open(startUrl(again), "_blank", "popup,width=520,height=680");
	sessionStorage.removeItem(TRIP_KEY);
	if (!opened)
		throw new Error("The browser has blocked the window for single sign-on. Allow pop-ups for this site.");
}

// An element that gets its button if the site has single sign-on, and is removed otherwise.
function offer(action) {
	const element = h("div.actions");

	get("/login/sso/offer").catch(() => ({}))
		.then(({ offered }) => offered ? element.append(button(LABEL, action)) : element.remove());
	return element;
}

// For the login form.
export const signOnButton = () => offer(leave);

// For a dialog. DONE(true) is called once NAME has logged in. With AGAIN, the provider has to ask for the credentials.
export function signOnAgainButton(name, done, { again = false } = {}) {
	// A waiting request must not be repeated for another user.
	const check = () => get("/login").catch(() => ({})).then(caller => caller.name === name ? done(true) : location.reload());

	return offer(() => openWindow(again, check));
}

// Completes the login if the browser has just returned from the provider. It throws an Error with the reason for a failure.
export async function completeSignOn() {
	const { code, state = "", error } = Object.fromEntries(new URLSearchParams(location.search));

	if (!code && !error)
		return;
	const trip = JSON.parse(sessionStorage.getItem(TRIP_KEY)) ?? {};

	sessionStorage.removeItem(TRIP_KEY);
	history.replaceState(null, "", location.pathname + (trip.hash ?? ""));
	if (error)
		throw new Error(ERRORS.get(error) ?? OTHER_ERROR);
	await post("/login/sso", { code, state }).catch(({ message }) => Promise.reject(new Error(message)));
	if (trip.channel) {
		new BroadcastChannel(trip.channel).postMessage("done");
		close();
	}
}
