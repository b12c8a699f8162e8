/* import_maildir.c - one Maildir: the messages in new/ and cur/, and Dovecot's lists of UIDs and keywords. It is read
 * without a lock, as the format intends. */
#include <stdlib.h>
#include <string.h>

#include "import_files.h"

#include "compression.h"
#include "export_files.h"
#include "inflater.h"
#include "words.h"

#define MAX_UIDLIST_BYTES (1u << 30)
#define MIN_NAME_TIME_S 788918400 /* 1995, when the format was introduced */

struct maildir_tables {
	struct buffer uids, keywords, more_keywords;
	struct bytes letters[MAILDIR_KEYWORDS];
	struct map more; /* keywords as a text, by key */
	size_t nameless; /* uses of letters that are not in the list */
};

static const char *in_maildir(struct arena *a, const struct import_pass *p, const char *name)
{
	return strcmp(p->folder->path, ".") == 0 ? name : arena_printf(a, "%s/%s", p->folder->path, name);
}

static struct bytes without_flags(struct bytes name)
{
	return bytes_sub(name, 0, name.n > 0 ? 1 + bytes_find(bytes_from(name, 1), ':') : 0);
}

static bool is_exported_file(const struct file_message *m)
{
	return bytes_ends(bytes_of(m->key), BYTES_LIT(".roost"));
}

static enum tree_result read_in_maildir(struct import_pass *p, const char *name, struct buffer *to, struct stat *st_r)
{
	struct import_user *u = p->user;
	struct arena a = { 0 };
	const enum tree_result result = import_tree_read(u->tree, in_maildir(&a, p, name), u->source.literal_max, to,
	                                                 st_r, &u->why);

	if (result == TREE_REFUSED && u->why.kind == FAULT_LIMIT)
		(void)fault_set(&u->why, FAULT_LIMIT, "%s is larger than maxmessagesize", name);
	arena_fini(&a);
	return result;
}

/* Two files have M's key: it is being renamed, or a copy of the Maildir has kept the old name too. Returns whether
 * OTHER is the better one. */
static bool prefers_twin(struct import_pass *p, const struct file_message *m, const char *other)
{
	struct buffer first = { 0 }, second = { 0 };
	struct stat first_st, second_st;
	const enum tree_result has_first = read_in_maildir(p, m->path, &first, &first_st);
	const enum tree_result has_second = read_in_maildir(p, other, &second, &second_st);
	bool is_better = has_first != TREE_OK;

	if (has_first == TREE_OK && has_second == TREE_OK && bytes_equal(buffer_bytes(&first), buffer_bytes(&second))) {
		is_better = first_st.st_ctime != second_st.st_ctime ? second_st.st_ctime > first_st.st_ctime
		                                                    : strlen(other) > strlen(m->path);
	} else if (has_first != TREE_MISSING && has_second != TREE_MISSING && p->files->listing == 1) {
		(void)fault_set(&p->user->why, FAULT_CLIENT,
		                "%s and %s differ, but have the same name: rename one of them", m->path, other);
		import_problem(p->user, p->folder);
	}
	buffer_fini(&first);
	buffer_fini(&second);
	return is_better;
}

/* SEEN has the keys of this round; it is NULL in the first round. */
static enum tree_result list_maildir_part(struct import_pass *p, const char *part, struct map *seen)
{
	struct tree_listing l;
	struct arena a = { 0 };
	const enum tree_result result = import_tree_list(p->user->tree, in_maildir(&a, p, part), &a, &l, &p->user->why);

	for (size_t i = 0; i < l.count; i++) {
		const char *name = l.entries[i].name, *path = arena_printf(&a, "%s/%s", part, name);
		const struct bytes key = without_flags(bytes_of(name));
		struct file_message *m;

		if (name[0] == '.') {
			if (seen != NULL && p->files->listing == 1)
				import_note(p->user, p->folder, "the hidden file %s is left out", path);
			continue;
		}
		m = import_files_found(p, key);
		if (seen != NULL && map_put(seen, key, m) != NULL && !prefers_twin(p, m, path))
			continue;
		if (m->path == NULL || strcmp(m->path, path) != 0)
			m->path = arena_str(&p->arena, bytes_of(path));
	}
	arena_fini(&a);
	return result;
}

/* Messages move from new/ to cur/, so that is the order. A second round finds those that have moved the other way, and
 * those that a network file system has missed during a rename. */
static bool list_maildir(struct import_pass *p)
{
	struct map seen = { 0 };
	bool ok = true;

	p->files->listing++;
	for (int round = 0; ok && round < 2; round++) {
		const enum tree_result in_new = list_maildir_part(p, "new", round > 0 ? &seen : NULL);
		const enum tree_result in_cur = in_new == TREE_OK || in_new == TREE_MISSING
		                                        ? list_maildir_part(p, "cur", round > 0 ? &seen : NULL)
		                                        : in_new;

		ok = in_cur == TREE_OK || (in_cur == TREE_MISSING && in_new == TREE_OK);
		p->files->is_partial |= in_cur != TREE_OK;
	}
	map_fini(&seen);
	return ok;
}

/* "1 VALIDITY NEXT", or "3 Vvalidity Nnext" with other fields. */
static bool read_uidlist_header(struct bytes line, uint64_t *version_r, uint64_t *validity_r, uint64_t *next_r)
{
	struct bytes word;

	*validity_r = *next_r = 0;
	if (!words_next(&line, &word) || !bytes_to_u64(word, 3, version_r) || *version_r % 2 == 0)
		return false;
	for (size_t i = 0; words_next(&line, &word); i++) {
		const uint8_t field = *version_r == 3 ? word.p[0] : i == 0 ? 'V' : 'N';

		word = bytes_from(word, *version_r == 3);
		if ((field == 'V' && !bytes_to_u64(word, UINT32_MAX, validity_r)) ||
		    (field == 'N' && !bytes_to_u64(word, FILES_MAX_UID, next_r)))
			return false;
	}
	return *validity_r != 0;
}

/* "UID NAME", or in version 3 "UID FIELD... :NAME", where the field P is the POP3 id. */
static bool read_uidlist_row(struct import_pass *p, struct bytes line, uint64_t version, uint64_t *last)
{
	struct bytes word, fields = BYTES_NONE;
	struct file_message *m;
	uint64_t uid;

	if (!words_next(&line, &word) || !bytes_to_u64(word, FILES_MAX_UID, &uid) || uid <= *last)
		return false;
	*last = uid;
	if (version == 3) {
		fields = bytes_sub(line, 0, bytes_find(line, ':'));
		for (size_t n = fields.n; n < line.n && n > 0 && line.p[n - 1] != ' ';)
			n = fields.n = n + 1 + bytes_find(bytes_from(line, n + 1), ':');
		line = bytes_from(line, fields.n + 1);
	}
	line = without_flags(bytes_trim(line));
	m = map_get(&p->files->by_key, line);
	if (m == NULL)
		return line.n > 0;
	m->uid = (uint32_t)uid;
	while (words_next(&fields, &word)) {
		if (word.p[0] == 'P' && word.n > 1)
			m->uidl = arena_str(&p->arena, bytes_from(word, 1));
	}
	return true;
}

/* Each export numbers its files again, so a later one in the same place may give a name to another message. */
static void key_exports_by_uid(struct import_pass *p)
{
	struct folder_files *f = p->files;

	for (size_t i = 0; i < f->count; i++) {
		struct file_message *m = f->messages[i];

		if (m->uid != 0 && is_exported_file(m)) {
			m->lasting_key = arena_printf(&p->arena, "%u/%u", f->validity, m->uid);
			(void)map_put(&f->by_key, bytes_of(m->lasting_key), m);
		}
	}
}

/* No part of a damaged list is used: the UID of a lost row could be given to another message. A last line without an
 * end is still being written. */
static void apply_uidlist(struct import_pass *p, struct bytes text)
{
	struct folder_files *f = p->files;
	uint64_t version, validity, next, last = 0;
	size_t line = 1;
	bool ok = read_uidlist_header(import_next_line(&text), &version, &validity, &next);

	for (; ok && bytes_find(text, '\n') < text.n; line++)
		ok = read_uidlist_row(p, import_next_line(&text), version, &last);
	if (ok) {
		f->validity = (uint32_t)validity;
		f->next_uid = (uint32_t)(next > last ? next : last + 1);
		key_exports_by_uid(p);
		return;
	}
	import_note(p->user, p->folder, "dovecot-uidlist is damaged in line %zu, so its UIDs are not used", line);
	for (size_t i = 0; i < f->count; i++)
		f->messages[i]->uid = 0;
}

static void read_keyword_tables(struct import_pass *p, struct maildir_tables *t)
{
	struct bytes text, line, word;
	uint64_t letter;

	for (text = buffer_bytes(&t->keywords); text.n > 0;) {
		line = import_next_line(&text);
		if (words_next(&line, &word) && bytes_to_u64(word, MAILDIR_KEYWORDS - 1, &letter))
			t->letters[letter] = bytes_trim(line);
	}
	for (text = buffer_bytes(&t->more_keywords); text.n > 0;) {
		line = import_next_line(&text);
		if (words_next(&line, &word))
			(void)map_put(&t->more, word, arena_str(&p->arena, line));
	}
}

static const char *maildir_flags(struct import_pass *p, struct maildir_tables *t, const struct file_message *m)
{
	static const char letters[] = "DFPRST";
	static const char *const names[] = {
		"\\Draft", "\\Flagged", "$Forwarded", "\\Answered", "\\Seen", "\\Deleted"
	};
	const char *info = strstr(m->path, ":2,"), *flags;
	struct buffer words = { 0 };

	for (const char *c = info != NULL ? info + 3 : ""; *c != '\0' && *c != ','; c++) {
		const char *known = strchr(letters, *c);
		const struct bytes name = known != NULL            ? bytes_of(names[known - letters])
		                          : *c >= 'a' && *c <= 'z' ? t->letters[*c - 'a']
		                                                   : BYTES_NONE;

		t->nameless += name.n == 0;
		buffer_add(&words, name);
		buffer_add_u8(&words, ' ');
	}
	buffer_add(&words, bytes_of(map_get(&t->more, bytes_of(m->key))));
	flags = import_flags(p, buffer_bytes(&words));
	buffer_fini(&words);
	return flags;
}

/* Names begin with the time of delivery, as SECONDS.Mmicroseconds. Dovecot numbers new messages in this order too. */
static int compare_deliveries(const void *a, const void *b)
{
	return strverscmp((*(struct file_message *const *)a)->key, (*(struct file_message *const *)b)->key);
}

/* The UID list is read first. Otherwise a message could be delivered in between, and its UID would be passed over. */
static bool index_maildir(struct import_pass *p)
{
	struct import_user *u = p->user;
	struct folder_files *f = p->files;
	struct maildir_tables t = { 0 };
	struct arena *a = &p->arena;
	const bool ok = import_files_table(u, p->folder, in_maildir(a, p, "dovecot-uidlist"), MAX_UIDLIST_BYTES,
	                                   &t.uids) &&
	                list_maildir(p) &&
	                import_files_table(u, p->folder, in_maildir(a, p, "dovecot-keywords"), FILES_MAX_TABLE_BYTES,
	                                   &t.keywords) &&
	                import_files_table(u, p->folder, in_maildir(a, p, EXPORT_KEYWORDS_FILE), MAX_UIDLIST_BYTES,
	                                   &t.more_keywords);

	if (ok && t.uids.n > 0)
		apply_uidlist(p, buffer_bytes(&t.uids));
	if (ok && f->count > 0) {
		qsort(f->messages, f->count, sizeof(*f->messages), compare_deliveries);
		read_keyword_tables(p, &t);
		for (size_t i = 0; i < f->count; i++)
			f->messages[i]->flags = maildir_flags(p, &t, f->messages[i]);
	}
	if (t.nameless > 0)
		import_note(u, p->folder, "flags that are left out, as dovecot-keywords does not name them: %zu",
		            t.nameless);
	buffer_fini(&t.uids);
	buffer_fini(&t.keywords);
	buffer_fini(&t.more_keywords);
	map_fini(&t.more);
	return ok;
}

/* The other forms in which Dovecot stores messages. */
static const char *unsupported_encoding(struct bytes file)
{
	if (bytes_starts(file, BYTES_LIT("BZh")) && bytes_starts(bytes_from(file, 4), BYTES_LIT("1AY&SY")))
		return "compressed with bzip2";
	if (bytes_starts(file, BYTES_LIT("\3757zXZ\0")))
		return "compressed with xz";
	if (bytes_starts(file, BYTES_LIT("Dovecot-LZ4")))
		return "compressed with lz4";
	return bytes_starts(file, BYTES_LIT("CRYPTED\3\7")) ? "encrypted" : NULL;
}

/* The result may be longer than the limit, and is incomplete then. */
static bool expand_message(struct buffer *file, size_t limit, const char *name, struct fault *why)
{
	const struct bytes packed = buffer_bytes(file);
	const char *encoding = unsupported_encoding(packed);
	struct buffer plain = { 0 };
	bool ok;

	if (encoding != NULL)
		return fault_set(why, FAULT_CLIENT, "%s is %s: import it over IMAP", name, encoding);
	if (bytes_starts(packed, BYTES_LIT("\x1f\x8b")))
		ok = inflater_gunzip(packed, limit, &plain);
	else if (bytes_starts(packed, BYTES_LIT("\x28\xb5\x2f\xfd")))
		ok = decompress_stream(packed, limit, &plain);
	else
		return true;
	buffer_fini(file);
	*file = plain;
	return ok || fault_set(why, FAULT_CLIENT, "%s is compressed, and damaged", name);
}

/* An export names a file DATE.V...ZSIZE.roost. Returns whether FILE still holds the message of that size, which is then
 * put into TO. The date in the name counts, as copies of a tree often lose the files' times. */
static bool read_exported(const struct file_message *m, struct bytes file, struct file_content *to)
{
	const struct bytes name = bytes_sub(bytes_of(m->key), 0, bytes_rfind(bytes_of(m->key), '.'));
	uint64_t size, date;

	if (!is_exported_file(m) || !bytes_to_u64(bytes_from(name, bytes_rfind(name, 'Z') + 1), UINT32_MAX, &size))
		return false;
	if (bytes_to_u64(bytes_sub(name, 0, bytes_find(name, '.')), INT64_MAX, &date) && date > 0)
		to->date = (int64_t)date;
	if (file.n == size)
		buffer_add(&to->text, file);
	else
		import_add_crlf(&to->text, file, true);
	if (to->text.n == size)
		return true;
	buffer_clear(&to->text);
	return false;
}

/* A name begins with the time of delivery. The file's time is earlier if a client has stored the message with its date,
 * and later if the Maildir was copied without the times. A smaller number than MIN_NAME_TIME_S is a counter. */
static int64_t arrival_time(const struct file_message *m, int64_t file_time)
{
	struct bytes name = bytes_of(m->key);
	uint64_t name_time;

	if (!bytes_to_u64(bytes_cut(&name, '.'), INT64_MAX, &name_time) || name_time < MIN_NAME_TIME_S)
		return file_time;
	return (int64_t)name_time < file_time ? (int64_t)name_time : file_time;
}

static enum tree_result read_maildir_message(struct import_pass *p, const struct file_message *m,
                                             struct file_content *to)
{
	struct import_user *u = p->user;
	struct buffer file = { 0 };
	struct stat st;
	enum tree_result result = read_in_maildir(p, m->path, &file, &st);

	to->has_date = result == TREE_OK;
	to->date = to->has_date ? arrival_time(m, st.st_mtime) : 0;
	to->is_exact = is_exported_file(m);
	if (result == TREE_OK && !read_exported(m, buffer_bytes(&file), to)) {
		if (!expand_message(&file, u->source.literal_max, m->path, &u->why))
			result = TREE_REFUSED;
		else if (!read_exported(m, buffer_bytes(&file), to))
			import_add_crlf(&to->text, buffer_bytes(&file), to->is_exact);
	}
	buffer_fini(&file);
	return result;
}

const struct file_format import_maildir = { index_maildir, list_maildir, read_maildir_message };
