// Logs in and out. When a session expires, a dialog asks for the password, so the page keeps what was typed.

import { ApiError, get, onConfirmationNeeded, onSessionExpired, remove, setConfirmation } from "./api.js";
import { askForConfirmation, passwordField, sendCredentials } from "./credentials.js";
import { openDialog } from "./dialog.js";
import { h, replace } from "./dom.js";
import { field, form } from "./form.js";
import { completeSignOn, signOnAgainButton, signOnButton } from "./sign-on.js";
import { banner, button } from "./widgets.js";

// For a few minutes, a login also counts as a confirmation.
async function sendLogin(credentials) {
	const { ticket, ...caller } = await sendCredentials("/login", credentials);
	setConfirmation(ticket);
	return caller;
}

function askForLogin(root, { title, nameLabel = "Name", refusalHint }, problem) {
	return new Promise(resolve => {
		const submit = credentials => sendLogin(credentials).then(resolve, error => {
			throw error.status === 401 && refusalHint ? new ApiError(401, `${error.message} ${refusalHint}`) : error;
		});
		const fields = [field(nameLabel, "name", { autocomplete: "username", required: true }), passwordField(false)];

		document.title = `Log in · ${title}`;
		replace(root, h("main.login", h("img", { src: "/shared/icon.svg", alt: "", width: 44, height: 44 }), h("h1", title),
			problem && banner("critical", problem), h("div.card", form({ fields, action: "Log in", submit })), signOnButton()));
		root.querySelector("input").focus();
	});
}

async function renew(name) {
	const isRenewed = await openDialog("Your session has expired", close => form({
		fields: [h("p", "Log in again to continue where you were."),
			field("Name", "name", { value: name, readonly: true, autocomplete: "username" }), passwordField(true), signOnAgainButton(name, close)],
		action: "Log in",
		buttons: button("Log out", () => location.reload()),
		submit: credentials => sendLogin(credentials).then(close),
	}));
	if (!isRenewed)
		throw new ApiError(401, "Your session has expired.");
	if (isRenewed.must_enrol)
		location.reload();
}

// Shows the login form in ROOT unless there is a session. The promise gives the caller, {name, role, domain}.
// OPTIONS are title, nameLabel and refusalHint.
export async function logIn(root, options) {
	let caller, problem, renewal;
	try {
		await completeSignOn();
		caller = await get("/login");
	} catch (error) {
		problem = error.status !== 401 && error.message;
	}
	caller ??= await askForLogin(root, options, problem);
	onSessionExpired(() => renewal ??= renew(caller.name).finally(() => renewal = null));
	onConfirmationNeeded(way => askForConfirmation(caller.name, way));
	return caller;
}

export async function logOut() {
	setConfirmation(null);
	try {
		await remove("/login");
	} catch (error) {
		if (error.status !== 401)
			throw error;
	}
	location.replace(location.pathname);
}
