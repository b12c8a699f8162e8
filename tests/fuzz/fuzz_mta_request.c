/* fuzz_mta_request.c - a socketmap request, a policy request, and a command of Dovecot's authentication protocol. */
#include "dovecot_auth.h"
#include "fuzz.h"
#include "policy_request.h"
#include "socketmap.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes input = bytes_make(data, size);
	struct dovecot_auth_command command;
	struct socketmap_request request;
	struct policy_request policy;
	struct buffer out = { 0 };

	if (socketmap_parse(input, &request) == SOCKETMAP_COMPLETE) {
		FUZZ_CHECK(request.size <= size && request.map.n + request.key.n <= SOCKETMAP_MAX_REQUEST);
		fuzz_touch(request.map);
		fuzz_touch(request.key);
		FUZZ_CHECK(socketmap_parse(bytes_sub(input, 0, request.size - 1), &request) == SOCKETMAP_PARTIAL);
	}
	if (policy_request_parse(input, &policy) == POLICY_COMPLETE) {
		FUZZ_CHECK(policy.size <= size && policy.size <= POLICY_MAX_REQUEST);
		fuzz_touch(policy.user);
		fuzz_touch(policy.recipient);
		FUZZ_CHECK(policy_request_parse(bytes_sub(input, 0, policy.size - 1), &policy) == POLICY_PARTIAL);
	}
	if (dovecot_auth_parse(input, &command)) {
		fuzz_touch(command.mechanism);
		fuzz_touch(command.client);
		fuzz_touch(command.response);
	}
	dovecot_auth_write_parameter(&out, "user", input);
	FUZZ_CHECK(bytes_rfind(buffer_bytes(&out), '\t') == 0 && bytes_find(buffer_bytes(&out), '\n') == out.n);
	buffer_fini(&out);
	return 0;
}
