/* import_files.c - what Maildir and mbox have in common as a source: the user's path, UIDs for messages that have none,
 * and reading messages that move meanwhile. */
#include "import_files.h"

#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "clock.h"

#define MAX_READ_ATTEMPTS 20
#define STAYS_HERE "none of the mail of earlier runs is at the source; it stays here: %zu"

static const struct file_format *format_of(const struct import_pass *p)
{
	return p->user->job->is_mbox ? &import_mbox : &import_maildir;
}

struct bytes import_next_line(struct bytes *text)
{
	struct bytes line = bytes_cut(text, '\n');

	line.n -= bytes_ends(line, BYTES_LIT("\r"));
	return line;
}

void import_add_crlf(struct buffer *to, struct bytes text, bool is_exported)
{
	for (size_t n; (n = bytes_find(text, '\n')) < text.n; text = bytes_from(text, n + 1)) {
		const bool has_cr = !is_exported && n > 0 && text.p[n - 1] == '\r';

		buffer_add(to, bytes_sub(text, 0, n - has_cr));
		buffer_add(to, BYTES_LIT("\r\n"));
	}
	buffer_add(to, text);
}

bool import_files_table(struct import_user *u, const struct import_folder *f, const char *path, uint64_t limit,
                        struct buffer *to)
{
	struct stat st;
	const enum tree_result result = import_tree_read(u->tree, path, limit, to, &st, &u->why);

	if (result == TREE_REFUSED)
		import_problem(u, f);
	return result != TREE_FAILED;
}

struct file_message *import_files_found(struct import_pass *p, struct bytes key)
{
	struct folder_files *f = p->files;
	struct file_message *m = map_get(&f->by_key, key);

	if (m == NULL) {
		m = arena_zalloc(&p->arena, sizeof(*m));
		m->lasting_key = m->key = arena_str(&p->arena, key);
		(void)map_put(&f->by_key, key, m);
		f->messages = arena_grow(&p->arena, f->messages, f->count, &f->cap, sizeof(*f->messages));
		f->messages[f->count++] = m;
	}
	m->listing = f->listing;
	return m;
}

/* Replace %u, %n and %d in PATTERN. *GUARDED_R bytes at the end are below the user's own directory. NULL with WHY. */
static const char *path_of_user(struct arena *a, const char *pattern, const char *user, size_t *guarded_r,
                                struct fault *why)
{
	const struct bytes name = bytes_of(user), local = bytes_sub(name, 0, bytes_rfind(name, '@'));
	const char *path = "";

	*guarded_r = 0;
	for (const char *c = pattern; *c != '\0'; c++) {
		struct bytes part = bytes_make(c, 1);

		if (c[0] == '%' && c[1] == '%') {
			c++;
		} else if (c[0] == '%' && c[1] != '\0' && strchr("und", c[1]) != NULL) {
			c++;
			part = *c == 'u' ? name : *c == 'n' ? local : bytes_from(name, local.n + 1);
			*guarded_r = bytes_from(bytes_of(c), strcspn(c, "/") + 1).n;
			if (part.n == 0 || part.p[0] == '.' || bytes_find(part, '/') < part.n) {
				(void)fault_set(why, FAULT_CLIENT, "%%%c of %s cannot be a file name", *c, user);
				return NULL;
			}
		}
		path = arena_printf(a, "%s%.*s", path, BYTES_FMT(part));
	}
	return path;
}

static bool check_user_paths(struct import_job *j, struct fault *why)
{
	struct map users = { 0 };
	bool ok = true;

	for (struct import_account *at = j->accounts; ok && at < j->accounts + j->account_count; at++) {
		const struct import_account *other;
		struct arena a = { 0 };
		const char *path = path_of_user(&a, j->path, at->old_name, &at->guarded, why);

		ok = path != NULL;
		if (ok && (other = map_put(&users, bytes_of(path), at)) != NULL)
			ok = fault_set(why, FAULT_CLIENT,
			               "%s and %s would both get the mail in %s: put %%u into the path",
			               other->old_name, at->old_name, path);
		at->path = arena_str(&j->arena, bytes_of(path));
		arena_fini(&a);
	}
	map_fini(&users);
	return ok;
}

static const char *files_origin(struct import_user *u)
{
	const struct import_job *j = u->job;
	char *real = realpath(u->account->path, NULL);
	const char *origin = arena_printf(&u->arena, "%s:%s\n%s", j->is_mbox ? "mbox" : "maildir",
	                                  real != NULL ? real : u->account->path, j->folder != NULL ? j->folder : "");

	free(real);
	return origin;
}

static bool open_user_tree(struct import_user *u)
{
	if (u->tree == NULL)
		u->tree = import_tree_new(&u->arena, u->account->path, u->account->guarded, &u->why);
	return u->tree != NULL;
}

static void free_folder_files(void *f)
{
	map_fini(&((struct folder_files *)f)->by_key);
}

static bool examine_files(struct import_pass *p)
{
	struct folder_files *f = p->files = arena_zalloc(&p->arena, sizeof(*f));

	arena_on_free(&p->arena, free_folder_files, f);
	f->is_partial = p->folder->path == NULL;
	if (p->folder->path != NULL && !format_of(p)->index(p))
		return false;
	p->lacks_uids = f->validity == 0;
	p->source.validity = f->validity != 0       ? f->validity
	                     : p->old_validity != 0 ? p->old_validity
	                                            : (uint32_t)clock_wall_s();
	return true;
}

static uint32_t first_free_uid(const struct import_pass *p)
{
	uint32_t next = p->files->next_uid > 0 ? p->files->next_uid : 1;
	struct map_iter it = { 0 };
	struct bytes key;

	for (void *value; map_next(&p->messages, &it, &key, &value);) {
		const struct source_message *m = value;

		next = m->uid >= next ? m->uid + 1 : next;
	}
	if (p->files->validity == 0 && p->source.validity == p->target.validity && p->target.next_uid > next)
		return p->target.next_uid;
	return next;
}

/* File the message under a UID: that of the files, else that of the last run, else a new one. */
static void number_message(struct import_pass *p, const struct file_message *file)
{
	struct source_message *m = map_take(&p->messages, bytes_of(file->lasting_key));
	uint32_t uid = file->uid;

	if (m == NULL)
		m = arena_zalloc(&p->arena, sizeof(*m));
	if (uid == 0)
		uid = m->uid != 0 && map_get_u64(&p->messages, m->uid) == NULL ? m->uid : p->source.next_uid++;
	p->is_changed |= m->uid != 0 && m->uid != uid;
	m->uid = uid;
	m->key = file->lasting_key;
	m->flags = file->flags;
	m->uidl = file->uidl;
	p->has_uidls |= m->uidl != NULL;
	(void)map_put_u64(&p->messages, uid, m);
}

static void note_vanished(struct import_pass *p)
{
	struct map_iter it = { 0 };
	struct bytes key;

	for (void *value; map_next(&p->messages, &it, &key, &value);) {
		struct source_message *m = value;

		if (m->flags == NULL && m->id != NULL)
			m->twin = map_put(&p->vanished, bytes_of(m->id), m);
	}
}

/* Identical messages in an mbox differ only in the number behind their hash, so it is always the last one that seems
 * to be gone. If the first one was removed here, the last one takes its place. Otherwise no copy might remain. */
static void keep_last_copies(struct import_pass *p)
{
	struct map_iter it = { 0 };
	struct buffer name = { 0 };
	struct bytes key;

	for (void *value; map_next(&p->messages, &it, &key, &value);) {
		struct source_message *m = value, *first;

		if (m->here == 0 || map_get(&p->files->by_key, key) != NULL)
			continue;
		buffer_clear(&name);
		buffer_addf(&name, "%.*s.1", (int)bytes_rfind(key, '.'), m->key);
		first = map_get(&p->messages, buffer_bytes(&name));
		if (first != NULL && first->here == 0) {
			const char *first_key = first->key;

			*first = *m;
			first->key = first_key;
			m->here = 0;
		}
	}
	buffer_fini(&name);
}

static bool is_confirmed_as_emptied(const struct import_pass *p)
{
	if (p->folder->path == NULL || import_keeps(p->user) || p->messages.n == p->files->count)
		return false;
	return import_choices_have(p->user->job, IMPORT_EMPTIED, p->folder);
}

/* A folder without any message of the earlier runs may have been emptied for the move, or created again where a file
 * system is not mounted. Its mail stays. Once new mail is there, a later run could not detect this any more, so the
 * old mail then counts as Roost's own. */
static void protect_replaced_folder(struct import_pass *p)
{
	struct map_iter it = { 0 };
	struct bytes key;
	size_t kept = 0;
	void *value;

	p->user->has_mail |= p->files->count > 0;
	while (map_next(&p->messages, &it, &key, &value)) {
		const struct source_message *m = value;

		if (m->flags != NULL && m->old_flags != NULL) {
			p->user->has_known_mail = true;
			return;
		}
	}
	if (is_confirmed_as_emptied(p))
		return;
	for (it = (struct map_iter){ 0 }; map_next(&p->messages, &it, &key, &value);) {
		struct source_message *m = value;

		kept += m->is_ours && m->here != 0;
		m->is_ours &= p->files->count == 0;
	}
	p->files->is_partial = true;
	if (kept == 0 || p->folder->path == NULL)
		return;
	if (p->files->count > 0 || import_keeps(p->user))
		import_note(p->user, p->folder, STAYS_HERE, kept);
	else
		import_decision(p->user, p->folder,
		                STAYS_HERE ". If the user has deleted it, import only that user with --emptied %s",
		                kept, import_choices_quote(&p->arena, p->folder->shown));
}

static bool scan_files(struct import_pass *p)
{
	const struct folder_files *f = p->files;

	if (p->folder->path == NULL && p->messages.n > 0)
		import_note(p->user, p->folder, "is missing at the source, and stays here");
	if (p->user->job->is_mbox)
		keep_last_copies(p);
	import_mark_gone(p);
	p->source.next_uid = first_free_uid(p);
	for (size_t i = 0; i < f->count; i++) {
		if (f->messages[i]->uid != 0)
			number_message(p, f->messages[i]);
	}
	for (size_t i = 0; i < f->count; i++) {
		if (f->messages[i]->uid == 0)
			number_message(p, f->messages[i]);
	}
	note_vanished(p);
	protect_replaced_folder(p);
	if (f->is_partial)
		import_keep_unlisted(p);
	return true;
}

static bool fetch_file(struct import_batch *b, struct source_message *m, struct file_content *content)
{
	struct import_pass *p = b->pass;
	struct import_user *u = p->user;
	const struct file_message *file = map_get(&p->files->by_key, bytes_of(m->key));
	enum tree_result result = TREE_MISSING;

	for (int attempt = 0; result == TREE_MISSING && attempt < MAX_READ_ATTEMPTS; attempt++) {
		if (attempt > 0 && !format_of(p)->relist(p))
			return false;
		if (file->listing != p->files->listing) {
			import_note(u, p->folder, "UID %u: was removed at the source during the import", m->uid);
			m->is_fetched = true;
			return true;
		}
		buffer_clear(&content->text);
		result = format_of(p)->read(p, file, content);
	}
	if (result == TREE_OK && content->text.n > 0 && content->text.n <= u->source.literal_max) {
		import_batch_add(b, m, buffer_bytes(&content->text), content->has_date ? &content->date : NULL,
		                 content->is_exact);
		return true;
	}
	if (result == TREE_OK)
		(void)fault_set(&u->why, FAULT_CLIENT, "%s is %s", file->path != NULL ? file->path : "it",
		                content->text.n == 0 ? "empty" : "larger than maxmessagesize");
	import_batch_reject(b, m);
	return true;
}

static bool fetch_from_files(struct import_batch *b)
{
	struct file_content content = { 0 };
	bool ok = true;

	for (size_t i = 0; ok && !b->has_failed && i < b->wanted_count; i++)
		ok = fetch_file(b, b->wanted[i], &content);
	buffer_fini(&content.text);
	return ok;
}

const struct import_source import_from_files = {
	.has_keys = true,
	.check = check_user_paths,
	.origin = files_origin,
	.open = open_user_tree,
	.list = import_walk,
	.examine = examine_files,
	.scan = scan_files,
	.fetch = fetch_from_files,
};
