/* user_names.c - names of mailboxes and users as this backend's sessions have them: looked up in its own store. */
#include "backend_private.h"

static bool first_mailbox(void *arg, struct bytes prefix, struct buffer *name)
{
	const struct backend *b = arg;
	struct fault ignored;
	struct store_view *v = backend_view(b, &ignored);
	struct view_names it;
	mailbox_id_t id;
	struct bytes first;
	bool has;

	if (v == NULL)
		return false;
	store_view_names(v, prefix, &it);
	has = view_names_next(&it, &first, &id);
	if (has)
		buffer_add(name, first);
	view_names_end(&it);
	store_view_close(&v);
	return has;
}

void backend_names_init(struct backend *b)
{
	b->mailbox_names = (struct names_source){ .first = first_mailbox, .arg = b };
}

struct names backend_names(const struct backend *b, struct bytes user, bool is_admin)
{
	struct names n = names_of(b->cfg, user, is_admin);

	n.source = &b->mailbox_names;
	return n;
}
