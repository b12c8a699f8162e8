/* sieve_result.c - the actions of a run, as people read them. */
#include "sieve_run_private.h"

void sieve_write_quoted(struct buffer *to, struct bytes text)
{
	buffer_add_u8(to, '"');
	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] == '"' || text.p[i] == '\\')
			buffer_add_u8(to, '\\');
		if (text.p[i] != '\r')
			buffer_add_u8(to, text.p[i] < ' ' ? ' ' : text.p[i]);
	}
	buffer_add_u8(to, '"');
}

static void show_argument(struct buffer *to, const char *before, struct bytes value)
{
	if (value.n == 0)
		return;
	buffer_add_str(to, before);
	sieve_write_quoted(to, value);
}

static void show_action(struct buffer *to, const struct sieve_action *a)
{
	static const char *const verbs[] = {
		[SIEVE_KEEP] = "keep",      [SIEVE_FILE] = "fileinto", [SIEVE_REDIRECT] = "redirect",
		[SIEVE_REPLY] = "vacation", [SIEVE_NOTIFY] = "notify", [SIEVE_REJECT] = "reject",
		[SIEVE_LOG] = "log",
	};

	buffer_add_str(to, a->kind == SIEVE_FILE && a->text.n > 0 ? "fcc" : verbs[a->kind]);
	if (a->creates)
		buffer_add_str(to, " :create");
	show_argument(to, " :flags ", a->flags);
	show_argument(to, " :specialuse ", a->mailbox.special_use);
	show_argument(to, " :mailboxid ", a->mailbox.id);
	show_argument(to, " ", a->mailbox.name);
	for (size_t i = 0; i < a->recipient_count; i++)
		show_argument(to, " ", a->recipients[i]);
	if (a->kind == SIEVE_REJECT || a->kind == SIEVE_LOG)
		show_argument(to, " ", bytes_trim(a->text));
	buffer_add_u8(to, '\n');
}

void sieve_result_write(struct buffer *to, const struct sieve_result *result)
{
	bool is_discarded = true;

	for (size_t i = 0; i < result->action_count; i++) {
		const struct sieve_action *a = &result->actions[i];

		show_action(to, a);
		if (a->kind == SIEVE_KEEP || a->kind == SIEVE_REDIRECT || a->kind == SIEVE_REJECT ||
		    (a->kind == SIEVE_FILE && a->text.n == 0))
			is_discarded = false;
	}
	if (is_discarded)
		buffer_add_str(to, "discard\n");
}
