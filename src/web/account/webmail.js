// Adds the second factor to Roundcube's login form, which has the same origin. The browser exchanges the password and the
// factor for a ticket, and Roundcube's plugin puts that before the password. Without a ticket, Roost refuses the login.

import { post } from "../shared/api.js";
import { plainCode } from "../shared/credentials.js";
import { h } from "../shared/dom.js";
import { canUsePasskeys, usablePasskeys, usePasskey } from "../shared/passkey.js";

const form = document.querySelector("[name=_pass]").form;
const LABEL = "Code, if you have a second factor";
const code = h("input.form-control.form-control-lg.mt-2", { id: "roost-code", placeholder: LABEL, "aria-label": LABEL, autocomplete: "one-time-code" });
const ticket = h("input", { type: "hidden", name: "_roost_ticket" });
const problem = h("p.text-danger", { id: "roost-problem", role: "alert" });

const requestTicket = proof => post("/login/webmail", { name: form._user.value.trim(), password: form._pass.value, ...proof });

function requestWithPasskey() {
	return requestTicket().catch(async error => {
		if (!error.factorRequest)
			throw error;
		if (usablePasskeys(error.factorRequest).length === 0)
			throw new Error("You have no passkey for this site. Enter a code.");
		return requestTicket({ passkey: await usePasskey(error.factorRequest) });
	});
}

async function logIn(request) {
	try {
		ticket.value = (await request).ticket;
		code.value = "";
		form.requestSubmit();
	} catch (error) {
		problem.textContent = error.message;
	}
}

// This listener runs before Roundcube's own, which disables the form.
document.addEventListener("submit", event => {
	if (code.value.trim()) {
		event.preventDefault();
		event.stopPropagation();
		logIn(requestTicket({ code: plainCode(code.value) }));
	}
}, true);

form.querySelector("table").after(code, ticket, problem);
if (canUsePasskeys()) {
	form.querySelector("[type=submit]").after(h("button.btn.btn-secondary.w-100.mt-2",
		{ id: "roost-passkey", type: "button", onclick: () => form.reportValidity() && logIn(requestWithPasskey()) }, "Log in with password and passkey"));
}
