// Sends a user's password, and asks for their second factor if the server wants it.

import { ApiError, post, setConfirmation } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { field, form } from "./form.js";
import { usablePasskeys, usePasskey } from "./passkey.js";
import { signOnAgainButton } from "./sign-on.js";
import { button } from "./widgets.js";

export const passwordField = autofocus =>
	field("Password", "password", { type: "password", autocomplete: "current-password", required: true, autofocus });

// Apps show their codes in groups.
export const plainCode = code => code.replace(/\s/g, "").toLowerCase();

function askForFactor(route, credentials, request) {
	const hasApp = request.kinds.includes("totp"), hasPasskey = usablePasskeys(request).length > 0;
	const send = proof => post(route, { ...credentials, ...proof }).catch(error => {
		request = error.factorRequest ?? request;
		throw error;
	});

	return openDialog("Your second factor", close => [
		hasPasskey && form({ fields: h("p", "Use the device that has your passkey."), action: "Use a passkey",
			submit: async () => close(await send({ passkey: await usePasskey(request) })) }),
		!hasPasskey && request.passkeys.length > 0 && h("p", `Your passkey works only at ${request.passkeys[0].host}.`),
		form({
			fields: field(hasApp ? "Code" : "Recovery code", "code",
				{ required: true, autocomplete: "one-time-code", hint: hasApp && "From your authenticator app, or one of your recovery codes." }),
			action: "Continue",
			kind: hasPasskey ? "" : "primary",
			buttons: button("Cancel", () => close()),
			submit: ({ code }) => send({ code: plainCode(code) }).then(close),
		})]);
}

// CREDENTIALS are {name, password}. An error has the status 401 only if they are wrong.
export async function sendCredentials(route, credentials) {
	try {
		return await post(route, credentials);
	} catch (error) {
		if (!error.factorRequest)
			throw error.status === 401 ? new ApiError(401, "The name or the password is wrong.") : error;
		return await askForFactor(route, credentials, error.factorRequest) ?? Promise.reject(new ApiError(403, "Your second factor is needed."));
	}
}

// Allows this page the changes for which its cookie is not enough, for a few minutes.
export async function confirmWith(credentials) {
	setConfirmation((await sendCredentials("/login/confirmation", credentials)).ticket);
}

// WAY is "password" or "provider". The promise tells whether the user has confirmed who they are.
export function askForConfirmation(name, way) {
	const byProvider = close => [h("p", "Log in at your provider again to make this change."), signOnAgainButton(name, close, { again: true })];

	return openDialog("Confirm that it is you", way === "provider" ? byProvider : close => form({
		fields: [h("input", { hidden: true, autocomplete: "username", value: name }), passwordField(true)],
		action: "Confirm",
		buttons: button("Cancel", () => close()),
		submit: ({ password }) => confirmWith({ name, password }).then(() => close(true)),
	}));
}
