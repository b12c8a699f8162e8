/* fuzz_postfix.c - a file of Postfix's queue, a line of its log, its input to a milter, and a request to the queue
 * service. */
#include "fuzz.h"
#include "milter.h"
#include "postfix_file.h"
#include "postfix_log.h"
#include "queue_request.h"

static void fuzz_log_line(struct bytes input, struct arena *a)
{
	const struct bytes program = bytes_cut(&input, ' ');
	struct trace_line l;

	if (postfix_log_read(program, input, a, &l)) {
		FUZZ_CHECK(trace_is_of_mta(&l) && l.kind < TRACE_KINDS);
		for (size_t i = 0; i < TRACE_TEXTS; i++)
			fuzz_touch(l.text[i]);
	}
	FUZZ_CHECK(postfix_log_codes(input, a).n < 20);
}

static void fuzz_milter_input(struct bytes input)
{
	struct milter_session session = { 0 };
	struct buffer reply = { 0 };

	for (enum milter_result r; (r = milter_read(&session, &input, &reply)) != MILTER_MORE && r != MILTER_CLOSE;) {
		FUZZ_CHECK(session.queue_id[0] == '\0' || queue_id_is_valid(bytes_of(session.queue_id)));
		if (r == MILTER_END_OF_MESSAGE)
			milter_write_verdict(&session, input.n % 2 == 0 ? "451 later" : NULL, &reply);
	}
	buffer_fini(&reply);
}

static void fuzz_copy_of_file(struct bytes input, const struct postfix_envelope *envelope)
{
	struct buffer copy = { 0 }, progress = { 0 };

	fuzz_touch(postfix_file_message_id(input));
	buffer_add(&copy, input);
	(void)postfix_file_complete(&copy);
	postfix_file_write_progress(envelope, &progress);
	(void)postfix_file_apply_progress(&copy, buffer_bytes(&progress));
	(void)postfix_file_apply_progress(&copy, input);
	buffer_fini(&copy);
	buffer_fini(&progress);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct bytes input = bytes_make(data, size);
	struct queue_request request, again;
	struct postfix_envelope envelope;
	struct buffer out = { 0 };
	struct arena a = { 0 };

	fuzz_log_line(input, &a);
	(void)postfix_file_read(input, &a, &envelope);
	fuzz_milter_input(input);
	fuzz_copy_of_file(input, &envelope);
	fuzz_touch(envelope.sender);
	fuzz_touch(envelope.user);
	for (size_t i = 0; i < envelope.recipient_count; i++)
		fuzz_touch(envelope.recipients[i]);
	fuzz_touch(postfix_file_reason(input, BYTES_LIT("a@b")));
	if (size < QUEUE_MAX_REQUEST / 2 && queue_request_parse(input, &request, NULL)) {
		queue_request_write(&out, &request);
		FUZZ_CHECK(queue_request_parse(buffer_bytes(&out), &again, NULL));
		FUZZ_CHECK(again.action == request.action && bytes_equal(again.ids, request.ids) &&
		           bytes_equal(again.user, request.user));
	}
	buffer_fini(&out);
	arena_fini(&a);
	return 0;
}
