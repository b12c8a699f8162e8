/* sieve_redirect.c - redirect (RFC 5228 section 4.2), and how its loops are found. */
#include "sieve_run_private.h"

#define RECEIVED_MAX 50

static bool check_loop(struct sieve_state *r)
{
	struct sieve_header *h = sieve_header_of(r, 0);
	struct sieve_field *f = NULL;
	size_t hops = 0;

	while ((f = sieve_field_next(r, h, BYTES_LIT(SIEVE_LOOP_FIELD), f)) != NULL) {
		if (bytes_equal_nocase(sieve_field_text(r, f), r->in->address))
			return sieve_fail(r, FAULT_CLIENT,
			                  "redirect loop: this user has redirected the message before");
	}
	while ((f = sieve_field_next(r, h, BYTES_LIT("Received"), f)) != NULL) {
		if (++hops > RECEIVED_MAX)
			return sieve_fail(r, FAULT_CLIENT, "redirect loop: more than %d Received fields", RECEIVED_MAX);
	}
	return sieve_is_ok(r);
}

static bool redirect_to(struct sieve_state *r, const struct sieve_node *n, struct bytes text, struct bytes header)
{
	struct sieve_action action = { .kind = SIEVE_REDIRECT, .header = header, .recipient_count = 1 };
	struct bytes sender = r->in->sender;
	struct bytes *to = arena_alloc(r->arena, sizeof(*to));

	*to = sieve_copy(r, sieve_bare_address(text));
	if (!sieve_is_address(*to))
		return sieve_fail(r, FAULT_CLIENT, "\"%.*s\" is not a valid address", SIEVE_SHOWN(text));
	if (bytes_equal_nocase(*to, r->in->address) || bytes_equal_nocase(*to, r->in->recipient))
		return sieve_fail(r, FAULT_CLIENT, "redirect loop: %.*s is the user's own address", SIEVE_SHOWN(*to));
	action.recipients = to;
	action.sender = sieve_is_address(sender) ? sender : BYTES_LIT("");
	r->is_keep_cancelled |= !HAS_TAG(n, COPY);
	return sieve_act(r, action);
}

static bool run_redirect(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes target = sieve_string(r, n->at[0]), header;
	struct buffer b = { 0 };

	if (!check_loop(r))
		return false;
	sieve_write_field(&b, BYTES_LIT(SIEVE_LOOP_FIELD), r->in->address);
	sieve_header_write(r, &b, "Return-Path");
	header = sieve_settle(r, &b);
	if (!HAS_TAG(n, LIST))
		return redirect_to(r, n, target, header);
	/* An empty list leaves the implicit keep, so that no mail is lost. */
	for (struct bytes members = sieve_list_members(r, target); members.n > 0 && sieve_spend(r, 50);)
		redirect_to(r, n, mime_take_line(&members, NULL), header);
	return true;
}

const struct sieve_row sieve_redirect_rows[] = {
	{ "redirect", SHAPE_COMMAND, 0, "a", TAG(COPY) | TAG(LIST), 0, run_redirect },
	{ 0 },
};
