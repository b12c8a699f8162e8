/* lmtp_route.c - a recipient's address to a mailbox: "user+folder" to the user's folder if anyone may post there,
 * else to the user's INBOX; "+folder" to a shared one. */
#include "lmtp_route.h"

#include "move_gate.h"
#include "names.h"
#include "prefetcher.h"
#include "scripts.h"
#include "sieve_records.h"

#define FOLDERS_OF_SCRIPTS 200 /* prefetched for a recipient whose scripts may file into any of them */

/* The mailbox INTERNAL if it is there and anyone may post to it. */
static enum store_result find_folder(struct backend *b, struct store_view *v, struct bytes internal,
                                     struct mailbox *m_r, struct fault *why)
{
	const struct mail_user sender = mail_absent_user(&b->mail, BYTES_NONE);
	enum store_result result = store_view_mailbox(v, internal, m_r, why);

	if (result == STORE_OK && !mail_may(&sender, MAY_POST, internal, m_r->acl))
		return STORE_NO_MAILBOX;
	return result;
}

void lmtp_route_user(const struct backend *b, struct bytes address, bool in_lower_case, struct buffer *to)
{
	struct buffer folder = { 0 };

	names_recipient(b->cfg, &b->mail.names, address, in_lower_case, to, &folder);
	buffer_fini(&folder);
}

static enum store_result route(struct backend *b, struct store_view *v, struct bytes address, bool in_lower_case,
                               bool is_aliased, struct buffer *internal, struct mailbox *m_r, struct fault *why)
{
	const struct names n = names_of(b->cfg, BYTES_NONE, false);
	struct buffer user = { 0 };
	enum store_result result = STORE_NO_MAILBOX;

	buffer_clear(internal);
	names_recipient(b->cfg, &b->mail.names, address, in_lower_case, &user, internal);
	if (internal->n > 0 && is_aliased && user.n == 0) {
		/* The alias opens this folder only, and not one that lmtp_fuzzy_mailbox_match finds. */
		buffer_clear(internal);
		names_recipient(b->cfg, NULL, address, in_lower_case, &user, internal);
		if (internal->n > 0)
			result = store_view_mailbox(v, buffer_bytes(internal), m_r, why);
	} else if (internal->n > 0) {
		result = find_folder(b, v, buffer_bytes(internal), m_r, why);
	}
	if (result == STORE_NO_MAILBOX && user.n > 0) {
		buffer_clear(internal);
		names_inbox(&n, buffer_bytes(&user), internal);
		if (internal->n <= NAMES_MAX)
			result = store_view_mailbox(v, buffer_bytes(internal), m_r, why);
	}
	buffer_fini(&user);
	return result;
}

enum store_result lmtp_route(struct backend *b, struct store_view *v, struct bytes address, bool is_aliased,
                             struct arena *a, struct bytes *name_r, mailbox_id_t *id_r, struct fault *why)
{
	struct buffer internal = { 0 };
	struct mailbox m;
	enum store_result result = route(b, v, address, false, is_aliased, &internal, &m, why);

	if (result == STORE_NO_MAILBOX && config_switch(b->cfg, "lmtp_downcase_rcpt"))
		result = route(b, v, address, true, is_aliased, &internal, &m, why);
	if (result == STORE_OK) {
		*name_r = arena_copy(a, buffer_bytes(&internal));
		*id_r = m.id;
	}
	buffer_fini(&internal);
	return result;
}

static bool prefetch_route(struct backend *b, struct prefetch *p, struct bytes address, bool in_lower_case)
{
	const struct names n = names_of(b->cfg, BYTES_NONE, false);
	const struct names_source source = prefetcher_names_source(p);
	struct buffer user = { 0 }, name = { 0 };
	struct mailbox m;
	bool is_found;

	names_recipient(b->cfg, &source, address, in_lower_case, &user, &name);
	is_found = prefetch_name(p, buffer_bytes(&name), &m) != 0;
	if (user.n > 0) {
		buffer_clear(&name);
		names_inbox(&n, buffer_bytes(&user), &name);
		is_found = prefetch_name(p, buffer_bytes(&name), &m) != 0;
		buffer_add_u8(&name, '.');
		if (is_found && prefetch_is_complete(p) && scripts_apply(b, p->view, m.id))
			prefetch_tree(p, buffer_bytes(&name), FOLDERS_OF_SCRIPTS);
	}
	buffer_fini(&user);
	buffer_fini(&name);
	return is_found;
}

void lmtp_route_prefetch(struct backend *b, struct prefetch *p, struct bytes address)
{
	prefetch_server_attributes(p, BYTES_LIT(SCRIPTS_USER));
	if (!prefetch_route(b, p, address, false) && config_switch(b->cfg, "lmtp_downcase_rcpt"))
		(void)prefetch_route(b, p, address, true);
}

bool lmtp_route_has_moved(struct backend *b, struct bytes address)
{
	const struct names n = names_of(b->cfg, BYTES_NONE, false);
	struct buffer user = { 0 }, folder = { 0 };
	bool has;

	if (move_gate_is_idle(b->move_gate))
		return false;
	names_recipient(b->cfg, &b->mail.names, address, config_switch(b->cfg, "lmtp_downcase_rcpt"), &user, &folder);
	has = folder.n > 0 && move_gate_has_moved(b, buffer_bytes(&folder));
	if (!has && user.n > 0) {
		buffer_clear(&folder);
		names_inbox(&n, buffer_bytes(&user), &folder);
		has = move_gate_has_moved(b, buffer_bytes(&folder));
	}
	buffer_fini(&user);
	buffer_fini(&folder);
	return has;
}
