// The client of the REST API. Each function returns the JSON of the response, or throws an ApiError.

import { notifyWarning } from "./notice.js";

const TIMEOUT_MS = 60000;
const FILE_TIMEOUT_MS = 900000;
const CONFIRMATION_KEY = "roost-confirmation";
const LOGIN_ROUTE = /^\/login(\/confirmation|\/webmail)?$/;

export class ApiError extends Error {
	// STATUS is 0 if there was no response.
	constructor(status, message) {
		super(message);
		this.status = status;
	}
}

let renewSession = null;
let confirmSession = null;
// The last change, unless it is known to have succeeded. If the user repeats it, it is sent with the same Idempotency-Key.
// An error settles nothing, because it may only say that the first attempt is still running.
let unsettled = null;
let lastRead = { warning: null, notice: null };

// The next change is a new decision of the user, even if it equals the last one.
export function beginNewChange() {
	unsettled = null;
}

// RENEW is called after a 401. When its promise is fulfilled, the request is sent again.
export function onSessionExpired(renew) {
	renewSession = renew;
}

// CONFIRM(way) is called when a request needs the credentials again. If its promise gives true, the request is repeated.
export function onConfirmationNeeded(confirm) {
	confirmSession = confirm;
}

// TICKET is sent with all further requests. Only this tab has it, so a thief of cookies does not find it.
export function setConfirmation(ticket) {
	sessionStorage.setItem(CONFIRMATION_KEY, ticket ?? "");
}

// A template tag that encodes each value as one segment: path`/users/${name}`.
export function path(parts, ...values) {
	return parts.reduce((text, part, i) => text + encodeURIComponent(values[i - 1]) + part);
}

function urlOf(route, query) {
	// Browsers resolve these segments even if they are encoded, and the request would reach another route.
	if (route.split("/").some(segment => segment === "." || segment === ".."))
		throw new ApiError(400, "A browser cannot send the names \".\" and \"..\".");
	const given = Object.entries(query ?? {}).filter(([, value]) => value !== null && value !== undefined && value !== "");
	return "/api/v1" + route + (given.length ? "?" + given.map(([name, value]) => path`${name}=${value}`).join("&") : "");
}

function basic({ name, password }) {
	return "Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${password}`)));
}

export function randomHex(bytes) {
	return Array.from(crypto.getRandomValues(new Uint8Array(bytes)), byte => byte.toString(16).padStart(2, "0")).join("");
}

function idempotencyKey(change) {
	if (unsettled?.change !== change)
		unsettled = { change, key: randomHex(16) };
	return unsettled.key;
}

// The API's messages are in lower case. Many begin with a name, which must keep its spelling.
function sentence(text) {
	const ordinaryWord = /^(an?|cannot|line|no|nothing|only|requests|send|that|the|there|this|too|unknown|you|your) /;
	return text.replace(ordinaryWord, word => word[0].toUpperCase() + word.slice(1)) + (/[.?!]$/.test(text) ? "" : ".");
}

// Pages repeat their reads, so a warning about those is shown once for as long as it lasts.
function showWarning(method, warning) {
	if (method === "GET" && warning === lastRead.warning)
		return;
	const notice = warning && notifyWarning(sentence(warning));

	if (method === "GET") {
		lastRead.notice?.remove();
		lastRead = { warning, notice };
	}
}

async function exchange(url, init, timeoutMs) {
	let response, text;
	try {
		response = await fetch(url, { ...init, cache: "no-store", signal: AbortSignal.timeout(timeoutMs) });
		if (response.ok && response.headers.has("Content-Disposition"))
			return await response.blob();
		text = await response.text();
	} catch {
		const doubt = init.method === "GET" || LOGIN_ROUTE.test(url.replace("/api/v1", "")) ? "" : " The change may have been made. It is safe to try again.";
		throw new ApiError(0, "The server did not answer." + doubt);
	}
	const answer = text && response.headers.get("Content-Type")?.includes("json") ? JSON.parse(text) : null;
	showWarning(init.method, response.headers.get("Roost-Warning"));
	if (!response.ok || (text && !answer)) {
		const error = new ApiError(response.status, sentence(answer?.detail || answer?.title || `Unexpected response (HTTP ${response.status})`));
		throw Object.assign(error, { factorRequest: answer?.second_factor, confirmBy: response.headers.get("Roost-Confirm-By") });
	}
	return answer;
}

// CREDENTIALS, {name, password}, are sent instead of the session. FILE, a Blob, is sent instead of BODY.
export async function request(method, route, { query, body, file, credentials, timeoutMs = TIMEOUT_MS } = {}) {
	const url = urlOf(route, query);
	const init = { method, headers: { "X-Requested-With": "fetch" }, body: file ?? JSON.stringify(body) };
	const isLogin = LOGIN_ROUTE.test(route);

	if (body !== undefined)
		init.headers["Content-Type"] = "application/json";
	if (credentials)
		init.headers.Authorization = basic(credentials);
	// An upload can safely be repeated, so it needs no key.
	if (method !== "GET" && !isLogin && !file)
		init.headers["Idempotency-Key"] = idempotencyKey(`${method} ${url} ${init.body}`);
	for (;;) {
		const confirmation = sessionStorage.getItem(CONFIRMATION_KEY);

		if (confirmation)
			init.headers["Roost-Confirmation"] = confirmation;
		try {
			const answer = await exchange(url, init, timeoutMs);
			if (unsettled?.key === init.headers["Idempotency-Key"])
				unsettled = null;
			return answer;
		} catch (error) {
			if (error.confirmBy && await confirmSession?.(error.confirmBy))
				continue;
			if (error.status !== 401 || isLogin || credentials || !renewSession)
				throw error;
			await renewSession();
		}
	}
}

export const get = (route, query, options) => request("GET", route, { query, ...options });
export const post = (route, body = {}, options) => request("POST", route, { body, ...options });
export const put = (route, body = {}, options) => request("PUT", route, { body, ...options });
export const patch = (route, body, options) => request("PATCH", route, { body, ...options });
export const remove = (route, query, options) => request("DELETE", route, { query, ...options });
export const upload = (route, file, type, query) => request("POST", route, { query, file: file.slice(0, file.size, type), timeoutMs: FILE_TIMEOUT_MS });

// Saves BLOB in the browser's downloads.
export function saveFile(blob, name) {
	const href = URL.createObjectURL(blob);

	Object.assign(document.createElement("a"), { href, download: name }).click();
	setTimeout(() => URL.revokeObjectURL(href), TIMEOUT_MS);
}

export const download = async (route, name) => saveFile(await request("POST", route, { timeoutMs: FILE_TIMEOUT_MS }), name);

// All items of a list that is known to be short.
export async function getAll(route, query) {
	const items = [];
	let after = null;
	do {
		const page = await get(route, { ...query, after });
		items.push(...page.items);
		after = page.next;
	} while (after);
	return items;
}
