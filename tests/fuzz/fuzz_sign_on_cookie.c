/* fuzz_sign_on_cookie.c - the cookie of a login by OpenID Connect. Nothing in it may add a line to a request or a
 * redirection. */
#include "fuzz.h"
#include "sign_on_flow.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct config *config;
	const struct bytes in = bytes_make(data, size);
	struct sign_on_flow flow;
	struct buffer out = { 0 };

	if (config == NULL)
		config = config_parse(BYTES_LIT("oauth_sso_client_id: roost\n"), "fuzz", NULL);
	if (!sign_on_flow_parse(in, &flow))
		return 0;
	FUZZ_CHECK(!sign_on_flow_has_state(&flow, in));
	sign_on_flow_add_url(&flow, config, BYTES_LIT("https://issuer.example/"), &out);
	sign_on_flow_add_form(&flow, in, &out);
	for (size_t i = 0; i < out.n; i++)
		FUZZ_CHECK(out.p[i] > ' ' && out.p[i] <= '~');
	buffer_fini(&out);
	return 0;
}
