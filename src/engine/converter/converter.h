/* converter.h - the program `search_converter`, which extracts the text of an attachment. Any thread. */
#ifndef ROOST_CONVERTER_CONVERTER_H
#define ROOST_CONVERTER_CONVERTER_H

#include <stdatomic.h>

#include "config.h"

#define CONVERTER_MAX_WORDS 64 /* of the program and its arguments */

bool converter_is_on(const struct config *c);
/* config_check_fn: the settings are well formed; and the program can be executed on this host. */
bool converter_check(const struct config *c, struct fault *why);
bool converter_check_host(const struct config *c, struct fault *why);
/* Log an error if the program cannot be executed. A backend still starts, because mail does not depend on it. */
void converter_advise(const struct config *c);
/* A hash of the settings that determine the extracted text. It is 0 only if there is no converter. */
uint64_t converter_signature(const struct config *c);
/* Whether attachments of TYPE, which is in lower case, are converted. */
bool converter_takes(const struct config *c, const char *type);

struct converter_limits {
	uint64_t timeout_s, memory;
	size_t max_output;
};
struct converter_limits converter_limits(const struct config *c);

enum conversion {
	CONVERSION_DONE,
	CONVERSION_FAILED,      /* on this input */
	CONVERSION_INTERRUPTED, /* it was killed or ran out of time with little CPU time: the host may be to blame */
	CONVERSION_UNAVAILABLE, /* the program could not run, so the input is not to blame */
	CONVERSION_CANCELLED,
};

struct conversion_input {
	const char *type;
	struct bytes content;
	struct converter_limits limits;
	const atomic_bool *is_cancelled; /* another thread may set it */
};

/* Run the program, and set TEXT to its output, which is cut at the limit and need not be valid UTF-8. With FAILED,
 * INTERRUPTED and UNAVAILABLE, WHY is set. It blocks until the time limit at most, so it is not for an event loop or a
 * writer. */
enum conversion converter_run(const struct config *c, const struct conversion_input *in, struct buffer *text,
                              struct fault *why);

#endif
