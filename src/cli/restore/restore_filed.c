/* restore_filed.c - finds the messages that the user has filed in another folder since the backup. A message is added
 * only while the user's tree has fewer readable copies of it than the backup's tree. Both trees are counted when the
 * first message is found to be missing from its folder. */
#include <inttypes.h>

#include "body.h"
#include "imap_lex.h"
#include "location.h"
#include "restore_private.h"

#define FILED_LIST_MS 30000

struct filed_copy {
	struct bytes mailbox;
	uint32_t uid;
	enum { COPY_UNREAD, COPY_INTACT, COPY_UNUSABLE } state;
	struct filed_copy *next; /* with the same EMAILID */
};

struct filed_search {
	struct restoring *r;
	struct buffer mailboxes; /* each as of buffer_add_bytes32() */
	struct bytes mailbox;
	bool has_body;
};

static void increase_count(struct map *counts, uint64_t hash)
{
	(void)map_put_u64(counts, hash, (void *)((uintptr_t)map_get_u64(counts, hash) + 1));
}

static void count_backup_mailbox(struct restoring *r, mailbox_id_t id)
{
	struct view_messages it;
	struct body_handle h;
	struct message m;
	struct fault why;

	for (store_view_messages(r->v, id, 1, &it); view_messages_next(&it, &m);) {
		if (body_of(r->v, &m, &h, &why) == BODY_OK)
			increase_count(&r->filed.in_backup, h.hash);
	}
	view_messages_end(&it);
}

static void count_backup_tree(struct restoring *r)
{
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;

	for (store_view_names(r->v, r->id.from, &it); view_names_next(&it, &name, &id);) {
		if (names_is_in_tree(name, r->id.from) && store_view_mailbox_by_id(r->v, id, &m, NULL) == STORE_OK &&
		    mailbox_is_mail(m.acl))
			count_backup_mailbox(r, id);
	}
	view_names_end(&it);
}

static void note_present_folder(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct filed_search *s = arg;

	(void)location;
	if (is_active && names_is_in_tree(name, s->r->id.to) && mailbox_is_mail(acl))
		buffer_add_bytes32(&s->mailboxes, name);
}

static void note_filed_copy(void *arg, const struct imap_value *word)
{
	struct filed_search *s = arg;
	struct restoring *r = s->r;
	const struct bytes id = restore_email_id_in(word);
	struct filed_copy *copy;

	if (id.n == 0)
		return;
	copy = arena_alloc(&r->id.arena, sizeof(*copy));
	*copy = (struct filed_copy){ s->mailbox, (uint32_t)restore_uid_in(word), COPY_UNREAD,
		                     map_get(&r->filed.present, id) };
	(void)map_put(&r->filed.present, id, copy);
}

/* Run COMMAND in MAILBOX. A refusal only means that its copies do not count. */
static bool fetch_in_folder(struct filed_search *s, const char *command, imap_values_fn *fn, struct fault *why)
{
	struct restoring *r = s->r;
	bool ok;

	restore_select_name(r, s->mailbox);
	restore_begin(r, "EXAMINE");
	if (!restore_send(r, NULL, NULL, why))
		return why->code == IMAP_ERROR_NONEXISTENT;
	ok = restore_fetch(r, command, fn, s, why);
	s->has_body = s->has_body && ok;
	/* A server that finds damage in the middle of a large message can only close the connection. */
	if (!ok && !imap_client_is_done(r->to))
		return restore_connect(r, why);
	return imap_client_run(r->to, BYTES_LIT("UNSELECT"), NULL, NULL, why);
}

static bool count_both_trees(struct restoring *r, struct fault *why)
{
	struct filed_search s = { .r = r };
	bool ok = cluster_list_tree(r->names.config, r->id.to, FILED_LIST_MS, note_present_folder, &s, why);
	struct cursor c = cursor_of(buffer_bytes(&s.mailboxes));

	while (ok && cursor_bytes32(&c, UINT32_MAX, &s.mailbox)) {
		s.mailbox = arena_copy(&r->id.arena, s.mailbox);
		ok = fetch_in_folder(&s, "UID FETCH 1:* (EMAILID)", note_filed_copy, why);
	}
	count_backup_tree(r);
	buffer_fini(&s.mailboxes);
	return ok;
}

static void note_readable_copy(void *arg, const struct imap_value *word)
{
	((struct filed_search *)arg)->has_body |= restore_email_id_in(word).n > 0;
}

/* Only reading a message shows that it is intact. */
static bool read_filed_copy(struct restoring *r, struct filed_copy *copy, struct fault *why)
{
	struct filed_search s = { .r = r, .mailbox = copy->mailbox };
	char command[64];
	bool ok;

	(void)snprintf(command, sizeof(command), "UID FETCH %" PRIu32 " (EMAILID BODY.PEEK[])", copy->uid);
	ok = fetch_in_folder(&s, command, note_readable_copy, why);
	copy->state = s.has_body ? COPY_INTACT : COPY_UNUSABLE;
	return ok;
}

bool restore_is_filed(struct restoring *r, const struct mailbox *box, const struct restore_ids *ids, bool *is_filed_r,
                      struct fault *why)
{
	struct restore_filed *f = &r->filed;
	uintptr_t copies = (uintptr_t)map_get_u64(&f->added, ids->hash);
	bool ok = f->is_counted || count_both_trees(r, why), has_intact = false;

	f->is_counted = true;
	for (size_t i = 0; i < RESTORE_ID_FORMS; i++) {
		for (struct filed_copy *c = map_get(&f->present, bytes_of(ids->text[i])); ok && c != NULL;
		     c = c->next) {
			ok = c->state != COPY_UNREAD || read_filed_copy(r, c, why);
			copies += c->state == COPY_INTACT;
			has_intact = has_intact || c->state == COPY_INTACT;
		}
	}
	*is_filed_r = has_intact && copies >= (uintptr_t)map_get_u64(&f->in_backup, ids->hash);
	if (has_intact && !*is_filed_r)
		increase_count(&f->added, ids->hash);
	restore_select_name(r, box->name);
	return ok;
}

void restore_filed_fini(struct restore_filed *f)
{
	map_fini(&f->present);
	map_fini(&f->in_backup);
	map_fini(&f->added);
}
