/* api_error.c - adapts an error, which a command has worded for an operator's shell, to the caller of the API. Such an
 * error is a cause, followed by hints that each begin after a semicolon. */
#include <stdlib.h>
#include <string.h>

#include "address.h"
#include "api_private.h"
#include "words.h"

/* The input that stands for the command's OPTION, or NULL if the caller can send none. */
static const char *input_for_option(const struct api_call *call, struct bytes option)
{
	for (const struct api_input *in = call->route->inputs; in != NULL && in->name != NULL; in++) {
		if (in->as != NULL && bytes_equal_str(option, in->as) &&
		    ((in->flags & API_CLUSTER_ONLY) == 0 || call->caller.role == API_CLUSTER_ADMIN))
			return in->name;
	}
	return NULL;
}

/* An address that the caller has sent in INPUT is no secret. */
static bool is_foreign_address(const struct api_call *call, struct bytes word, struct bytes input)
{
	struct bytes domain;

	if (strchr(",:", word.p[word.n - 1]) != NULL)
		word.n--;
	domain = address_split(word).domain;
	return call->caller.domain != NULL && !bytes_equal_nocase_str(domain, call->caller.domain) &&
	       address_domain_is_ours(call->registry, call->config, domain) && bytes_search(input, word) == input.n;
}

/* Append CLAUSE. Returns false if it has advice that the caller cannot follow. */
static bool add_adapted_clause(const struct api_call *call, struct bytes clause, struct bytes input, struct buffer *to)
{
	bool is_useful = true;
	struct bytes word;

	while (words_next(&clause, &word)) {
		const bool is_option = bytes_starts(word, BYTES_LIT("--")) || bytes_starts(word, BYTES_LIT("`--"));
		const char *name = is_option ? input_for_option(call, word) : NULL;

		if ((is_option && name == NULL) ||
		    (bytes_equal_str(word, "`roost") && call->caller.role != API_CLUSTER_ADMIN))
			is_useful = false;
		buffer_add_str(to, to->n > 0 ? " " : "");
		if (name != NULL)
			buffer_addf(to, "`%s`", name);
		else
			buffer_add(to, is_foreign_address(call, word, input) ? BYTES_LIT("(in another domain)") : word);
	}
	return is_useful;
}

void api_error_adapt(struct api_call *call)
{
	char *input = json_dumps(call->input, JSON_COMPACT);
	struct bytes rest = bytes_of(call->error.what);
	struct buffer text = { 0 };

	while (rest.n > 0) {
		const struct bytes clause = bytes_sub(rest, 0, bytes_search(rest, BYTES_LIT("; ")));
		const size_t before = text.n;

		buffer_add_str(&text, before > 0 ? ";" : "");
		if (!add_adapted_clause(call, clause, bytes_of(input), &text) && before > 0)
			text.n = before;
		rest = bytes_from(rest, clause.n + 2);
	}
	(void)fault_set(&call->error, call->error.kind, "%.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	free(input);
}
