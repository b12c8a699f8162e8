/* fuzz_jmap_push.c - what a client sends for push: its keys, its types and its last state. Accepted keys must work, and
 * a client that has been updated gets no further change. */
#include "fuzz.h"
#include "json_get.h"
#include "push_state.h"
#include "web_push.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *in = json_loadb((const char *)data, size, JSON_ALLOW_NUL, NULL);
	json_t *states = json_pack("{s:{s:s s:s} s:n}", "a", "Email", "1", "Mailbox", "2", "b");
	char *types = push_types_of(json_object_get(in, "types"));
	struct buffer known = { 0 }, out = { 0 };
	struct web_push_receiver receiver;

	push_state_read(json_get_bytes(in, "pushState"), &known);
	json_decref(push_state_advance(&known, states, types));
	FUZZ_CHECK(push_state_advance(&known, states, types) == NULL);
	push_state_write(buffer_bytes(&known), &out);
	if (web_push_read_receiver(in, &receiver))
		FUZZ_CHECK(web_push_encrypt(&receiver, BYTES_LIT("{}"), &out));
	buffer_fini(&known);
	buffer_fini(&out);
	free(types);
	json_decref(states);
	json_decref(in);
	return 0;
}
