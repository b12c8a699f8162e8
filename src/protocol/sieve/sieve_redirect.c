/* sieve_redirect.c - redirect (RFC 5228 section 4.2), and how its loops are found. */
#include "sieve_run_private.h"
#include "site_fields.h"

#define RECEIVED_MAX 50

/* Why the message must not be redirected again; NULL: it may be. */
static const char *find_loop(struct sieve_state *r)
{
	struct sieve_header *h = sieve_header_of(r, 0);
	struct sieve_field *f = NULL;
	size_t hops = 0;

	while ((f = sieve_field_next(r, h, BYTES_LIT(REDIRECT_FIELD), f)) != NULL) {
		if (bytes_equal_nocase(sieve_field_text(r, f), r->in->address))
			return "redirect loop: this user has redirected the message before";
	}
	while ((f = sieve_field_next(r, h, BYTES_LIT("Received"), f)) != NULL) {
		if (++hops > RECEIVED_MAX)
			return "redirect loop: the message has too many Received fields";
	}
	return NULL;
}

/* Takes the place of a redirect. An earlier keep retains its flags. */
static bool keep_instead(struct sieve_state *r)
{
	r->retains_keep = r->is_closing;
	return r->is_closing || r->count_of[SIEVE_KEEP] > 0 || sieve_keep(r, r->flags);
}

static bool check_added_senders(struct sieve_state *r)
{
	struct sieve_header *h = sieve_header_of(r, 0);

	for (size_t i = 0; r->is_edited && i < h->count && sieve_spend(r, 2); i++) {
		struct sieve_field *f = &h->fields[i];
		struct sieve_list all;

		if (!f->is_added || !words_have(BYTES_LIT(SIEVE_SENDER_FIELDS), f->name))
			continue;
		all = sieve_field_addresses(r, f);
		if (all.count == 0)
			return sieve_fail(r, FAULT_CLIENT, "the added field %.*s has no address", SIEVE_SHOWN(f->name));
		for (size_t k = 0; k < all.count; k++) {
			if (!sieve_is_address(all.at[k]) || !sieve_may_send_from(r, all.at[k]))
				return sieve_fail(r, FAULT_CLIENT, "the user may not send mail from \"%.*s\"",
				                  SIEVE_SHOWN(all.at[k]));
		}
	}
	return sieve_is_ok(r);
}

/* A message that the script has changed does not leave under the envelope of another user. */
static struct bytes redirect_sender(struct sieve_state *r)
{
	if (!sieve_is_address(r->in->sender))
		return BYTES_LIT("");
	if (!r->is_edited || sieve_may_send_from(r, r->in->sender))
		return r->in->sender;
	return sieve_is_address(r->in->address) ? r->in->address : BYTES_LIT("");
}

static bool redirect_to(struct sieve_state *r, const struct sieve_node *n, struct bytes text, struct bytes header)
{
	struct sieve_action action = { .kind = SIEVE_REDIRECT, .header = header, .recipient_count = 1 };
	struct bytes *to = arena_alloc(r->arena, sizeof(*to));

	*to = sieve_reserve(r, text.n) ? sieve_address_read(text, r->arena).address : BYTES_LIT("");
	if (!sieve_is_address(*to))
		return sieve_fail(r, FAULT_CLIENT, "\"%.*s\" is not a valid address", SIEVE_SHOWN(text));
	if (bytes_equal_nocase(*to, r->in->address) || bytes_equal_nocase(*to, r->in->recipient))
		return keep_instead(r);
	action.recipients = to;
	action.sender = redirect_sender(r);
	r->is_keep_cancelled |= !HAS_TAG(n, COPY);
	return sieve_act(r, action);
}

/* The message of an IMAP event may be one that the user has uploaded, so none of its fields can be trusted. */
static bool redirect_omits(const struct sieve_state *r, struct bytes name)
{
	return bytes_equal_nocase_str(name, "Return-Path") ||
	       (r->in->is_imap_event && is_site_field(name) && !bytes_equal_nocase_str(name, REDIRECT_FIELD));
}

static bool run_redirect(struct sieve_state *r, const struct sieve_node *n)
{
	struct bytes target = sieve_string(r, n->at[0]), header;
	const char *obstacle = sieve_is_muted(r) ? "not redirected: the account is disabled" : find_loop(r);
	struct buffer b = { 0 };

	if (obstacle != NULL) {
		r->ignores_discard = true; /* the script counts on the redirect to preserve the message */
		return sieve_log(r, bytes_of(obstacle)) && (HAS_TAG(n, COPY) || keep_instead(r));
	}
	if (!check_added_senders(r))
		return false;
	sieve_write_field(&b, BYTES_LIT(REDIRECT_FIELD), r->in->address);
	if (r->in->is_imap_event) /* the site's filter then checks the author */
		sieve_write_field(&b, BYTES_LIT("X-Roost-Imap-Event"), BYTES_LIT("yes"));
	sieve_header_write(r, &b, redirect_omits);
	header = sieve_settle(r, &b);
	if (!HAS_TAG(n, LIST))
		return redirect_to(r, n, target, header);
	/* An empty list leaves the implicit keep, so that no mail is lost. */
	for (struct bytes members = sieve_list_members(r, target).text; members.n > 0 && sieve_spend(r, 50);)
		redirect_to(r, n, mime_take_line(&members, NULL), header);
	return true;
}

const struct sieve_row sieve_redirect_rows[] = {
	{ "redirect", SHAPE_COMMAND, 0, "a", TAG(COPY) | TAG(LIST), 0, run_redirect },
	{ 0 },
};
