// Creates and uses passkeys with the browser's WebAuthn API, and converts its responses for Roost's API.

const ALGORITHMS = [-7, -8, -257]; // ES256, EdDSA and RS256

const encode = buffer => btoa(String.fromCharCode(...new Uint8Array(buffer))).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const decode = text => Uint8Array.from(atob(text.replaceAll("-", "+").replaceAll("_", "/")), character => character.charCodeAt(0));
const descriptor = id => ({ type: "public-key", id: decode(id) });
const bytesOf = text => new TextEncoder().encode(text);

// Browsers offer passkeys only over HTTPS or on localhost, and never at an IP address.
export const canUsePasskeys = () => "PublicKeyCredential" in window && !/^[\d.]+$|^\[/.test(location.hostname);

// REQUEST is the member second_factor of a refused login.
export const usablePasskeys = request => request.passkeys.filter(({ host }) => host === location.hostname && canUsePasskeys());

function explain(error) {
	const texts = { NotAllowedError: "The request for the passkey was cancelled, or has timed out.", InvalidStateError: "This device already has your passkey." };
	throw new Error(texts[error.name] ?? error.message);
}

export async function createPasskey(name, offer) {
	const { response } = await navigator.credentials.create({ publicKey: {
		rp: { name: location.hostname },
		user: { id: crypto.getRandomValues(new Uint8Array(16)), name, displayName: name },
		challenge: bytesOf(offer.challenge),
		pubKeyCredParams: ALGORITHMS.map(alg => ({ type: "public-key", alg })),
		excludeCredentials: offer.passkeys.map(descriptor),
		authenticatorSelection: { residentKey: "preferred", userVerification: "preferred" },
	} }).catch(explain);
	return { client_data: encode(response.clientDataJSON), authenticator_data: encode(response.getAuthenticatorData()), algorithm: response.getPublicKeyAlgorithm() };
}

export async function usePasskey(request) {
	const { id, response } = await navigator.credentials.get({ publicKey: {
		challenge: bytesOf(request.challenge),
		allowCredentials: usablePasskeys(request).map(passkey => descriptor(passkey.id)),
	} }).catch(explain);
	return { id, client_data: encode(response.clientDataJSON), authenticator_data: encode(response.authenticatorData), signature: encode(response.signature) };
}
