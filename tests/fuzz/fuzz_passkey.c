/* fuzz_passkey.c - a browser's WebAuthn response. The input is a byte for the algorithm, a line with the client's data,
 * a line with the signature, and the authenticator's data. No assertion is valid, because nobody has the private key.
 */
#include "base64.h"
#include "fuzz.h"
#include "json_get.h"
#include "passkey.h"

static void set_encoded(json_t *object, const char *name, struct bytes value)
{
	struct buffer text = { 0 };

	base64url_encode(&text, value);
	(void)json_object_set_new(object, name, json_stringn((const char *)text.p, text.n));
	buffer_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const int algorithms[] = { -7, -8, -257 };
	struct bytes in = bytes_make(data, size);
	const int algorithm = algorithms[fuzz_take_byte(&in) % 3];
	json_t *response = json_pack("{s:i}", "algorithm", algorithm), *created;
	json_t *known = json_pack("{s:i s:s}", "algorithm", algorithm, "host", "localhost");
	struct buffer challenge = { 0 };

	set_encoded(known, "key", BYTES_LIT("thirty-two bytes of a public key"));
	set_encoded(response, "client_data", fuzz_take_line(&in));
	set_encoded(response, "signature", fuzz_take_line(&in));
	set_encoded(response, "authenticator_data", in);
	created = passkey_register(response, &challenge);
	FUZZ_CHECK(created == NULL || (json_get_bytes(created, "key").n > 0 && json_get_bytes(created, "host").n > 0));
	FUZZ_CHECK(!passkey_verify(known, response, &challenge));
	json_decref(created);
	json_decref(known);
	json_decref(response);
	buffer_fini(&challenge);
	return 0;
}
