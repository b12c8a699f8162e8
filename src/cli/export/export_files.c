/* export_files.c - every file is created exclusively, under a name without '/', so none replaces another. */
#include "export_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "file.h"
#include "words.h"

#define EXPORT_NAME_MAX 240 /* leaves room for a suffix */
#define EXPORT_HASH_BYTES 8
#define EXPORT_LOOKAHEAD 32 /* more than any start of a line that is looked for */

bool export_is_ok(const struct export_files *x)
{
	return x->why.kind == FAULT_NONE;
}

static void check_written(struct export_files *x, bool ok, const char *path)
{
	if (!ok && export_is_ok(x))
		(void)fault_errno(&x->why, FAULT_OPERATOR, errno, "cannot write %.300s", path);
}

static const char *path_below(struct export_files *x, const char *dir, const char *name)
{
	return arena_printf(&x->folder.arena, "%s/%s", dir, name);
}

static FILE *create_exported(struct export_files *x, const char *path)
{
	FILE *f = export_is_ok(x) ? fopen(path, "w+xe") : NULL;

	check_written(x, f != NULL, path);
	return f;
}

static void put_exported(struct export_files *x, FILE *f, struct bytes b, const char *path)
{
	if (export_is_ok(x) && b.n > 0)
		check_written(x, fwrite(b.p, 1, b.n, f) == b.n, path);
}

static void close_exported(struct export_files *x, FILE **f, const char *path)
{
	if (*f != NULL)
		check_written(x, fclose(*f) == 0, path);
	*f = NULL;
}

static void write_exported(struct export_files *x, const char *path, struct bytes content)
{
	FILE *f = create_exported(x, path);

	put_exported(x, f, content, path);
	close_exported(x, &f, path);
}

static void make_maildir(struct export_files *x, const char *path)
{
	static const char *const parts[] = { "", "cur", "new", "tmp" };

	for (size_t i = 0; i < 4 && export_is_ok(x); i++)
		check_written(x, mkdir(path_below(x, path, parts[i]), 0700) == 0 || errno == EEXIST, path);
}

void export_begin(struct export_files *x)
{
	const struct dirent *e;
	DIR *d;

	(void)umask(077);
	if (!file_make_dirs(x->dir, 0700, &x->why))
		return;
	d = opendir(x->dir);
	check_written(x, d != NULL, x->dir);
	if (d == NULL)
		return;
	while (export_is_ok(x) && (e = readdir(d)) != NULL) {
		if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
			(void)fault_set(&x->why, FAULT_CLIENT, "%s is not empty: name a new directory", x->dir);
	}
	(void)closedir(d);
	write_exported(x, path_below(x, x->dir, "INCOMPLETE"), BYTES_NONE);
	if (!x->is_mbox)
		make_maildir(x, x->dir);
}

void export_end(struct export_files *x)
{
	int fd;

	if (x->long_names.n > 0)
		write_exported(x, path_below(x, x->dir, EXPORT_NAMES_FILE), buffer_bytes(&x->long_names));
	fd = export_is_ok(x) ? file_open(x->dir, O_RDONLY | O_DIRECTORY, 0, &x->why) : -1;
	if (fd >= 0) {
		check_written(x, syncfs(fd) == 0 && unlinkat(fd, "INCOMPLETE", 0) == 0 && fsync(fd) == 0, x->dir);
		file_close(&fd);
	}
	arena_fini(&x->folder.arena);
	buffer_fini(&x->held);
	buffer_fini(&x->long_names);
}

const char *export_file_name(struct export_files *x, struct arena *a, struct bytes name, char separator)
{
	const bool is_reserved = bytes_equal_nocase_str(name, "INBOX") || bytes_starts(name, BYTES_LIT("~"));
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct buffer b = { 0 };

	for (size_t i = 0; i < name.n; i++) {
		const uint8_t c = name.p[i];

		if (c == (uint8_t)separator && i > 0)
			buffer_add_u8(&b, '.');
		else if (c < ' ' || c == '.' || c == '/' || c == '\\' || (i == 0 && is_reserved))
			buffer_addf(&b, "\\%02x", c);
		else
			buffer_add_u8(&b, c);
	}
	if (b.n > EXPORT_NAME_MAX) {
		const char *full = arena_str(a, buffer_bytes(&b));

		b.n = EXPORT_NAME_MAX - 2 * EXPORT_HASH_BYTES;
		(void)SHA256(name.p, name.n, hash);
		buffer_add_hex(&b, bytes_make(hash, EXPORT_HASH_BYTES));
		buffer_addf(&x->long_names, "%.*s\t%s\n", BYTES_FMT(buffer_bytes(&b)), full);
		(void)printf("shortened: %.*s is %.*s\n", BYTES_FMT(name), BYTES_FMT(buffer_bytes(&b)));
	}
	return arena_adopt_str(a, &b);
}

/* ---- folders ---- */

void export_folder_begin(struct export_files *x, const char *name, uint64_t uidvalidity, uint64_t uidnext)
{
	struct export_folder *f = &x->folder;

	arena_fini(&f->arena);
	*f = (struct export_folder){ .uidvalidity = uidvalidity, .uidnext = uidnext };
	x->folders++;
	if (x->is_mbox) {
		f->path = arena_printf(&f->arena, "%s/%s.mbox", x->dir, name[0] == '\0' ? "INBOX" : name);
		f->file = create_exported(x, f->path);
		return;
	}
	f->path = name[0] == '\0' ? x->dir : arena_printf(&f->arena, "%s/.%s", x->dir, name);
	make_maildir(x, f->path);
	if (name[0] != '\0')
		write_exported(x, path_below(x, f->path, "maildirfolder"), BYTES_NONE);
	f->file = create_exported(x, path_below(x, f->path, "dovecot-uidlist"));
	put_exported(x, f->file,
	             bytes_of(arena_printf(&f->arena, "3 V%" PRIu64 " N%" PRIu64 "\n", uidvalidity, uidnext)), f->path);
}

void export_folder_end(struct export_files *x)
{
	struct export_folder *f = &x->folder;
	struct buffer lines = { 0 };

	if (!x->is_mbox)
		close_exported(x, &x->out, f->path);
	close_exported(x, &f->file, f->path);
	close_exported(x, &f->more_keywords, f->path);
	if (x->is_mbox && f->count == 0)
		write_exported(x, arena_printf(&f->arena, "%s/" EXPORT_UIDS_FILE, x->dir, strrchr(f->path, '/') + 1),
		               bytes_of(arena_printf(&f->arena, "%" PRIu64 " %" PRIu64 "\n", f->uidvalidity,
		                                     f->uidnext - 1)));
	for (size_t i = 0; i < f->keyword_count; i++)
		buffer_addf(&lines, "%zu %.*s\n", i, BYTES_FMT(f->keywords[i]));
	if (lines.n > 0)
		write_exported(x, path_below(x, f->path, "dovecot-keywords"), buffer_bytes(&lines));
	if (f->short_of_keywords > 0)
		(void)printf("%" PRIu64 " uses of keywords in %s are readable only by roost import, because a "
		             "Maildir is limited to %d keywords\n",
		             f->short_of_keywords, f->path, MAILDIR_KEYWORDS);
	buffer_fini(&lines);
}

/* ---- messages ---- */

static void add_flag_letter(struct buffer *to, const struct export_message *m, const char *flag, char letter)
{
	if (bytes_has_word(m->flags, bytes_of(flag)))
		buffer_add_u8(to, (uint8_t)letter);
}

/* Keywords that get no letter are appended to MORE. */
static void add_keyword_letters(struct buffer *to, struct export_folder *f, struct bytes flags, struct buffer *more)
{
	bool has[MAILDIR_KEYWORDS] = { false };
	struct bytes word;

	while (words_next(&flags, &word)) {
		size_t i = 0;

		if (word.p[0] == '\\')
			continue;
		while (i < f->keyword_count && !bytes_equal(f->keywords[i], word))
			i++;
		if (i == MAILDIR_KEYWORDS) {
			f->short_of_keywords++;
			buffer_addf(more, " %.*s", BYTES_FMT(word));
			continue;
		}
		if (i == f->keyword_count)
			f->keywords[f->keyword_count++] = arena_copy(&f->arena, word);
		has[i] = true;
	}
	for (size_t i = 0; i < MAILDIR_KEYWORDS; i++) {
		if (has[i])
			buffer_add_u8(to, (uint8_t)('a' + i));
	}
}

static void put_more_keywords(struct export_files *x, struct bytes line)
{
	struct export_folder *f = &x->folder;

	if (f->more_keywords == NULL)
		f->more_keywords = create_exported(x, path_below(x, f->path, EXPORT_KEYWORDS_FILE));
	put_exported(x, f->more_keywords, line, f->path);
	put_exported(x, f->more_keywords, BYTES_LIT("\n"), f->path);
}

static void begin_maildir_message(struct export_files *x, const struct export_message *m, struct buffer *uidlist)
{
	struct buffer path = { 0 }, more = { 0 };
	size_t start, name_size;

	buffer_addf(&path, "%s/cur/", x->folder.path);
	start = path.n;
	buffer_addf(&path, "%" PRId64 ".V%" PRIu64 "Q%" PRIu64 "Z%" PRIu64 ".roost", m->date < 0 ? 0 : m->date,
	            x->folder.uidvalidity, x->messages, m->size);
	buffer_addf(uidlist, "%" PRIu64 " :%.*s\n", m->uid, BYTES_FMT(bytes_from(buffer_bytes(&path), start)));
	buffer_add(&more, bytes_from(buffer_bytes(&path), start));
	name_size = more.n;
	buffer_add_str(&path, ":2,");
	add_flag_letter(&path, m, "\\Draft", 'D');
	add_flag_letter(&path, m, "\\Flagged", 'F');
	add_flag_letter(&path, m, "\\Answered", 'R');
	add_flag_letter(&path, m, "\\Seen", 'S');
	add_flag_letter(&path, m, "\\Deleted", 'T');
	add_keyword_letters(&path, &x->folder, m->flags, &more);
	if (more.n > name_size)
		put_more_keywords(x, buffer_bytes(&more));
	buffer_add_u8(&path, '\0');
	x->out = create_exported(x, (const char *)path.p);
	buffer_fini(&path);
	buffer_fini(&more);
}

static void add_keyword_words(struct buffer *to, struct bytes flags)
{
	struct bytes word;

	while (words_next(&flags, &word)) {
		if (word.p[0] != '\\')
			buffer_addf(to, " %.*s", BYTES_FMT(word));
	}
	buffer_add_u8(to, '\n');
}

static void begin_mbox_message(struct export_files *x, const struct export_message *m, struct buffer *head)
{
	const time_t seconds = (time_t)m->date;
	struct tm tm = { 0 };
	char date[64];

	(void)gmtime_r(&seconds, &tm);
	(void)strftime(date, sizeof(date), "%a %b %e %H:%M:%S", &tm);
	buffer_addf(head, "From " EXPORT_SENDER " %s %04d\n", date, tm.tm_year + 1900);
	if (x->folder.count == 0) {
		buffer_addf(head, "X-IMAPbase: %" PRIu64 " %010" PRIu64, x->folder.uidvalidity, x->folder.uidnext - 1);
		add_keyword_words(head, m->folder_flags);
	}
	buffer_addf(head, "X-UID: %" PRIu64 "\nStatus: ", m->uid);
	add_flag_letter(head, m, "\\Seen", 'R');
	buffer_add_str(head, "O\nX-Status: ");
	add_flag_letter(head, m, "\\Answered", 'A');
	add_flag_letter(head, m, "\\Deleted", 'D');
	add_flag_letter(head, m, "\\Flagged", 'F');
	add_flag_letter(head, m, "\\Draft", 'T');
	buffer_add_str(head, "\nX-Keywords:");
	add_keyword_words(head, m->flags);
	x->out = x->folder.file;
	x->start = x->out != NULL ? ftello(x->out) : 0;
}

void export_message_begin(struct export_files *x, const struct export_message *m)
{
	struct buffer text = { 0 };

	(x->is_mbox ? begin_mbox_message : begin_maildir_message)(x, m, &text);
	put_exported(x, x->folder.file, buffer_bytes(&text), x->folder.path);
	buffer_fini(&text);
	x->date = m->date;
	x->text_start = x->out != NULL ? ftello(x->out) : 0;
	x->is_in_header = true;
	x->is_verbatim = false;
	x->line = EXPORT_LINE_START;
	x->folder.count++;
	x->messages++;
}

/* Readers of an mbox believe these fields, so a sender's must not stand beside ours. */
bool export_is_mbox_field(struct bytes line)
{
	struct bytes fields = BYTES_LIT("Status: X-Status: X-Keywords: X-UID: X-IMAP: X-IMAPbase: Content-Length:"),
		     field;

	while (words_next(&fields, &field)) {
		if (bytes_starts_nocase(line, field))
			return true;
	}
	return false;
}

static void put_text(struct export_files *x, struct bytes text)
{
	put_exported(x, x->out, text, x->folder.path);
}

/* A bare LF could not be distinguished from a converted CRLF, so the text so far gets its CRs back. */
static void restore_crlf(struct export_files *x)
{
	const size_t size = export_is_ok(x) ? (size_t)(ftello(x->out) - x->text_start) : 0;
	struct buffer written = { 0 };
	struct bytes rest;

	x->is_verbatim = true;
	if (size == 0)
		return;
	check_written(x,
	              fseeko(x->out, x->text_start, SEEK_SET) == 0 &&
	                      fread(buffer_reserve(&written, size), size, 1, x->out) == 1 &&
	                      fseeko(x->out, x->text_start, SEEK_SET) == 0,
	              x->folder.path);
	rest = bytes_make(written.p, export_is_ok(x) ? size : 0);
	for (size_t n; (n = bytes_find(rest, '\n')) < rest.n; rest = bytes_from(rest, n + 1)) {
		put_text(x, bytes_sub(rest, 0, n));
		put_text(x, BYTES_LIT("\r\n"));
	}
	put_text(x, rest);
	buffer_fini(&written);
}

/* Write the first bytes of REST; returns how many. */
static size_t convert_some(struct export_files *x, struct bytes rest)
{
	const size_t end = rest.p[0] == '\n' ? 1 : bytes_starts(rest, BYTES_LIT("\r\n")) ? 2 : 0;
	size_t n = 1;

	if (end > 0) {
		x->is_in_header = x->is_in_header && x->line != EXPORT_LINE_START;
		x->line = EXPORT_LINE_START;
		if (end == 1 && !x->is_verbatim)
			restore_crlf(x);
		put_text(x, x->is_verbatim ? bytes_sub(rest, 0, end) : BYTES_LIT("\n"));
		return end;
	}
	/* A field that has the prefix already gets another, so that the import can always remove one. */
	if (x->is_mbox && x->is_in_header && (x->line == EXPORT_LINE_START || x->line == EXPORT_LINE_PREFIXES)) {
		const struct bytes prefix = BYTES_LIT(EXPORT_FIELD_PREFIX);

		if (bytes_starts(rest, prefix)) {
			x->line = EXPORT_LINE_PREFIXES;
			put_text(x, prefix);
			return prefix.n;
		}
		if (export_is_mbox_field(rest))
			put_text(x, prefix);
		if (x->line == EXPORT_LINE_PREFIXES)
			x->line = EXPORT_LINE_REST;
	}
	if (x->is_mbox && x->line != EXPORT_LINE_REST && bytes_starts(rest, BYTES_LIT("From ")))
		put_text(x, BYTES_LIT(">"));
	x->line = x->line != EXPORT_LINE_REST && rest.p[0] == '>' ? EXPORT_LINE_QUOTES : EXPORT_LINE_REST;
	while (x->line == EXPORT_LINE_REST && n < rest.n && rest.p[n] != '\r' && rest.p[n] != '\n')
		n++;
	put_text(x, bytes_sub(rest, 0, n));
	return n;
}

/* Add the line end that an mbox needs and that this message may lack, and mark that in place in the From line. */
static void end_marked_message(struct export_files *x)
{
	const struct bytes from = bytes_of(x->is_verbatim ? "From " EXPORT_VERBATIM : "From " EXPORT_UNTERMINATED);

	put_text(x, BYTES_LIT("\n"));
	check_written(x, fflush(x->out) == 0 && pwrite(fileno(x->out), from.p, from.n, x->start) == (ssize_t)from.n,
	              x->folder.path);
}

void export_message_add(struct export_files *x, struct bytes piece, bool is_last)
{
	const struct timespec times[2] = { { .tv_sec = (time_t)x->date }, { .tv_sec = (time_t)x->date } };
	size_t at = 0;

	buffer_add(&x->held, piece);
	while (x->held.n - at > (is_last ? 0 : EXPORT_LOOKAHEAD))
		at += convert_some(x, bytes_from(buffer_bytes(&x->held), at));
	buffer_drop_front(&x->held, at);
	if (!is_last || !export_is_ok(x))
		return;
	if (x->is_mbox) {
		if (x->is_verbatim || x->line != EXPORT_LINE_START)
			end_marked_message(x);
		put_text(x, BYTES_LIT("\n"));
		return;
	}
	check_written(x, fflush(x->out) == 0 && futimens(fileno(x->out), times) == 0, x->folder.path);
	close_exported(x, &x->out, x->folder.path);
}

/* ---- the user's own ---- */

void export_file(struct export_files *x, const char *dir, const char *name, struct bytes content)
{
	const char *path = path_below(x, x->dir, dir);

	if (export_is_ok(x) && file_make_dirs(path, 0700, &x->why))
		write_exported(x, path_below(x, path, name), content);
}

void export_subscriptions(struct export_files *x, struct bytes lines)
{
	write_exported(x, path_below(x, x->dir, "subscriptions"), lines);
}

void export_script(struct export_files *x, struct bytes name, struct bytes text, bool is_active)
{
	const char *file = arena_printf(&x->folder.arena, "sieve/%s.sieve",
	                                export_file_name(x, &x->folder.arena, name, '.'));

	if (!export_is_ok(x) || !file_make_dirs(path_below(x, x->dir, "sieve"), 0700, &x->why))
		return;
	write_exported(x, path_below(x, x->dir, file), text);
	if (is_active && export_is_ok(x))
		check_written(x, symlink(file, path_below(x, x->dir, "active.sieve")) == 0, x->dir);
}
