/* collection_find.c - looks up collections, with the user's rights and their tokens. */
#include "arena_grow.h"
#include "collection_private.h"
#include "view_others.h"

static struct store_view *open_common_view(struct mail_task *t, struct mail_error *e)
{
	struct fault why;
	struct store_view *v = store_set_view(t->user.server->stores, &why);

	if (v == NULL)
		(void)mail_fail_with(e, &why);
	return v;
}

bool collection_close_view(struct store_view **v, struct mail_error *e)
{
	const bool has_failed = store_view_has_failed(*v);

	store_view_close(v);
	return !has_failed || mail_store_succeeded(STORE_FAILED, e);
}

static bool fail_as_missing(struct mail_error *e)
{
	return mail_fail(e, MAIL_NO_MAILBOX, "there is no such collection");
}

struct store_view *collection_view(struct mail_task *t, const struct collection *c, struct mailbox *m_r,
                                   struct mail_error *e)
{
	struct store_view *v = open_common_view(t, e);
	enum store_result result;
	struct fault why;

	if (v == NULL)
		return NULL;
	result = store_view_mailbox_by_id(v, c->mailbox.id, m_r, &why);
	if (result == STORE_OK && !names_is_deleted(m_r->name, NULL, NULL))
		return v;
	if (result == STORE_FAILED)
		(void)mail_fail_with(e, &why);
	else if (result == STORE_OK && names_is_stale(m_r->name, NULL))
		(void)mail_store_succeeded(STORE_NOT_MASTER, e); /* it has moved to another server */
	else
		(void)fail_as_missing(e);
	store_view_close(&v);
	return NULL;
}

struct bytes collection_value(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, const char *user,
                              struct bytes name)
{
	return store_view_value(v, mailbox, uid, bytes_of(user), name);
}

struct attribute_change collection_own_attribute(const char *name, struct bytes value)
{
	return (struct attribute_change){
		.user = BYTES_LIT(COLLECTION_USER), .name = bytes_of(name), .value = value, .is_set = true
	};
}

/* A mail folder can have such a name too. */
static bool is_dav_mailbox(const struct mailbox *m)
{
	enum mailbox_type type;

	return (dav_is_home(m->name, &type) || dav_is_collection(m->name, &type)) && mailbox_type_of(m->acl) == type;
}

static enum collection_role role_of_collection(const struct mailbox *m)
{
	if (dav_is_home(m->name, NULL))
		return COLLECTION_HOME;
	if (mailbox_type_of(m->acl) != MAILBOX_CALENDAR)
		return COLLECTION_PLAIN;
	return bytes_ends(m->name, BYTES_LIT("." DAV_INBOX))    ? COLLECTION_INBOX
	       : bytes_ends(m->name, BYTES_LIT("." DAV_OUTBOX)) ? COLLECTION_OUTBOX
	                                                        : COLLECTION_PLAIN;
}

static void add_collection_tokens(struct store_view *v, struct collection *c, struct arena *a)
{
	const struct sync_position now = { .modseq = c->mailbox.highestmodseq };
	const struct bytes stamp = collection_value(v, c->mailbox.id, 0, COLLECTION_USER, BYTES_LIT(COLLECTION_STAMP));

	c->sync_token = sync_token_of(v, &c->mailbox, now, a);
	c->ctag = sync_token_text(v, &c->mailbox, now, a);
	if (stamp.n > 0)
		c->ctag = bytes_of(arena_printf(a, "%.*s-%.*s", BYTES_FMT(c->ctag), BYTES_FMT(stamp)));
}

static bool describe_collection(struct mail_task *t, struct store_view *v, const struct mailbox *m,
                                struct collection *c, struct mail_error *e)
{
	const struct names *n = &t->user.names;
	struct arena *a = &t->arena;
	struct buffer id = { 0 };

	if (collection_rights_depend_on_groups(n, m->name, m->acl) && !mail_knows_groups(&t->user))
		return mail_fail(e, MAIL_GROUPS_UNKNOWN, "the user's groups are not known yet");
	*c = (struct collection){ .mailbox = *m,
		                  .type = mailbox_type_of(m->acl),
		                  .role = role_of_collection(m),
		                  .rights = collection_rights(n, m->name, m->acl),
		                  .is_own = names_is_owner(n, m->name, n->user) };
	c->mailbox.name = arena_copy(a, m->name);
	c->mailbox.acl = arena_copy(a, m->acl);
	c->mailbox.partition = arena_copy(a, m->partition);
	c->mailbox.object_id = arena_copy(a, m->object_id);
	c->mailbox.keyword_count = 0;
	mail_mailbox_id(t->user.server, m, &id);
	c->id = arena_adopt(a, &id);
	add_collection_tokens(v, c, a);
	return true;
}

bool collection_find(struct mail_task *t, struct bytes name, struct collection *c_r, struct mail_error *e)
{
	struct store_view *v = open_common_view(t, e);
	struct mailbox m;
	struct fault why;
	enum store_result result;
	bool ok;

	if (v == NULL)
		return false;
	result = store_view_mailbox(v, name, &m, &why);
	if (result == STORE_FAILED)
		ok = mail_fail_with(e, &why);
	else
		ok = result == STORE_OK && is_dav_mailbox(&m) ? describe_collection(t, v, &m, c_r, e)
		                                              : fail_as_missing(e);
	return collection_close_view(&v, e) && ok;
}

bool collection_list(struct mail_task *t, struct bytes root, enum mailbox_type type, struct collection **list_r,
                     size_t *count_r, struct mail_error *e)
{
	const struct bytes home = dav_home_name(root, type, &t->arena);
	struct store_view *v = open_common_view(t, e);
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	size_t cap = 0;
	bool ok = true;

	*list_r = NULL;
	*count_r = 0;
	if (v == NULL)
		return false;
	store_view_names(v, bytes_of(arena_printf(&t->arena, "%.*s.", BYTES_FMT(home))), &it);
	while (ok && view_names_next(&it, &name, &id)) {
		struct mailbox m;

		if (store_view_mailbox_by_id(v, id, &m, NULL) != STORE_OK || !is_dav_mailbox(&m))
			continue;
		*list_r = arena_grow(&t->arena, *list_r, *count_r, &cap, sizeof(**list_r));
		ok = describe_collection(t, v, &m, &(*list_r)[*count_r], e);
		*count_r += ok;
	}
	view_names_end(&it);
	return collection_close_view(&v, e) && ok && mail_store_succeeded(it.result, e);
}
