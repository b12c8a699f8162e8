/* new_users_csv.c - reads the list for `roost user create --csv`. All rows are checked before any user is created. */
#include <stdio.h>
#include <string.h>

#include "daemon_features.h"
#include "file.h"
#include "map.h"
#include "new_users.h"
#include "password_hash.h"
#include "typed_table.h"
#include "utf8.h"
#include "words.h"

#define MAX_FILE_BYTES (512u << 20)
#define MAX_SHOWN_TITLE 60 /* bytes */
#define LIST_TITLES "name names user users username usernames user_name login logins account email e-mail address"

enum column { C_NAME, C_PASSWORD, C_HASH, C_DISPLAY_NAME, C_QUOTA, C_SERVER, C_COUNT };

static const char *const titles[] = { [C_NAME] = "name user username",
	                              [C_PASSWORD] = "password",
	                              [C_HASH] = "hash passwordhash",
	                              [C_DISPLAY_NAME] = "displayname fullname",
	                              [C_QUOTA] = "quota",
	                              [C_SERVER] = "server",
	                              [C_COUNT] = NULL };

static bool set_login(struct new_users *users, struct new_user *u, struct bytes password, struct bytes hash,
                      struct fault *why)
{
	bool ok = true;

	if (bytes_find(password, '\n') < password.n || bytes_find(password, '\r') < password.n)
		ok = fault_set(why, FAULT_CLIENT, "the password has a line break; is a quote not closed?");
	else if (password.n > 0 && hash.n > 0)
		ok = fault_set(why, FAULT_CLIENT, "a user can have a password or a hash, but not both");
	else if (password_hash_check(password, NULL))
		ok = fault_set(why, FAULT_CLIENT, "the password is a hash; name that column \"hash\" in the first row");
	else if (password_looks_like_hash(password))
		ok = fault_set(why, FAULT_CLIENT,
		               "the password looks like a hash that is damaged or not supported; if it is the password "
		               "itself, put it into the column \"hash\", preceded by {PLAIN}");
	else if (users->refuses_digests && password_may_be_digest(password))
		ok = fault_set(
			why, FAULT_CLIENT,
			"the password looks like a hexadecimal digest; put it into the column \"hash\" after its "
			"scheme, such as {PLAIN-MD5} or {SHA256}, or add --allow-hex-passwords");
	else if (password.n > 0)
		ok = password_hash_check_new(users->config, password, false, why);
	else if (hash.n > 0)
		ok = password_hash_check_new(users->config, hash, true, why);
	u->has_plain_password = password.n > 0;
	u->hash = arena_str(&users->arena, password.n > 0 ? password : hash);
	return ok;
}

/* Spreadsheets export rows that were once used as separators alone. A table that was copied from a chat ends with
 * the fence of its code block. */
static bool is_empty_row(const struct bytes *cells)
{
	for (size_t i = 0; i < C_COUNT; i++) {
		if (typed_trim(cells[i]).n > 0 && !bytes_equal_str(cells[i], "```"))
			return false;
	}
	return true;
}

/* A spreadsheet breaks a long name into lines. */
static struct bytes on_one_line(struct bytes text, struct arena *a)
{
	uint8_t *joined = arena_alloc(a, text.n + 1);
	size_t n = 0;

	for (size_t i = 0; i < text.n; i++) {
		if (text.p[i] != '\r' && text.p[i] != '\n')
			joined[n++] = text.p[i];
		else if (n > 0 && joined[n - 1] != ' ')
			joined[n++] = ' ';
	}
	return typed_trim(bytes_make(joined, n));
}

static void warn_of_ignored_column(void *text, size_t number, struct bytes title)
{
	const bool is_shown = title.n > 0 && title.n <= MAX_SHOWN_TITLE && utf8_is_printable(title);

	(void)fprintf(stderr, "warning: %s: column %zu%s%.*s%s is not known, and is ignored\n",
	              ((const struct typed_text *)text)->path, number, is_shown ? " (" : "",
	              BYTES_FMT(is_shown ? title : BYTES_NONE), is_shown ? ")" : "");
}

static bool read_row(struct new_users *users, const struct bytes *cells, unsigned line, struct map *seen,
                     struct fault *why)
{
	struct new_user *u = new_users_add(users, typed_trim(cells[C_NAME]), why);

	if (u == NULL)
		return false;
	if (map_put(seen, bytes_of(u->name), users) != NULL)
		return fault_set(why, FAULT_CLIENT, "an earlier line has the same user");
	u->line = line;
	u->where = arena_str(&users->arena, typed_trim(cells[C_SERVER]));
	return new_user_set_display_name(users, u, on_one_line(cells[C_DISPLAY_NAME], &users->arena), why) &&
	       new_user_set_quota(u, typed_trim(cells[C_QUOTA]), why) &&
	       set_login(users, u, cells[C_PASSWORD], typed_trim(cells[C_HASH]), why);
}

/* Whether TEXT has rows, and each has only one cell. A blank or a colon could separate a name from a password. */
static bool is_list_of_names(const struct typed_table *table, struct typed_text text, struct arena *a)
{
	struct bytes line, word, cells[TYPED_COLUMNS_MAX];
	bool has_rows = false;

	while (typed_text_entry(&text, &line)) {
		if (!typed_table_row(table, a, line, cells, NULL))
			return false;
		if (!typed_next_word(&cells[C_NAME], &word))
			continue;
		if (typed_trim(cells[C_NAME]).n > 0 || strpbrk(arena_str(a, word), ":;|") != NULL)
			return false;
		has_rows = true;
	}
	return has_rows;
}

/* Make TABLE that of a file with only names, and skip its title if it has one. False: TEXT is no such file. */
static bool begin_list_of_names(struct typed_table *table, struct typed_text *text, struct arena *a)
{
	struct bytes line, cells[TYPED_COLUMNS_MAX];
	struct typed_text ahead = *text;

	*table = (struct typed_table){ .separator = ',', .columns = C_COUNT, .width = 1, .column_at = { C_NAME } };
	if (!typed_text_entry(&ahead, &line) || !typed_table_row(table, a, line, cells, NULL))
		return false;
	if (words_have(BYTES_LIT(LIST_TITLES), typed_trim(cells[C_NAME]))) {
		(void)fprintf(stderr, "note: %s: line %u is read as the title of the column, and not as a user\n",
		              text->path, ahead.line);
		*text = ahead;
	}
	return is_list_of_names(table, *text, a);
}

static bool read_rows(struct new_users *users, struct typed_text *text, struct fault *why)
{
	struct typed_table table;
	struct map seen = { 0 };
	struct bytes line, cells[TYPED_COLUMNS_MAX];
	const struct typed_text start = *text;
	unsigned title_rows;
	bool ok = typed_table_find_header(&table, text, titles, warn_of_ignored_column, text, &title_rows, why);

	/* Without titles, a list of "name password" or of display names would give users the wrong passwords. */
	if (ok && !table.has_header) {
		*text = start;
		if (!begin_list_of_names(&table, text, &users->arena))
			return fault_set(why, FAULT_CLIENT,
			                 "%s: the first row must name the columns: name, and at least one of password, "
			                 "hash, display_name, quota and server; or each line must have only a name",
			                 text->path);
	}
	if (ok && table.has_header && title_rows > 0)
		(void)fprintf(stderr, "note: %s: the header is in line %u, and the text above it is skipped\n",
		              text->path, text->line);
	while (ok && typed_table_next(&table, text, &line))
		ok = typed_table_row(&table, &users->arena, line, cells, why) &&
		     (is_empty_row(cells) || read_row(users, cells, text->line, &seen, why));
	map_fini(&seen);
	return ok || typed_text_fault(text, why);
}

/* The number of passwords for which IS_ODD is true. */
static size_t count_odd_passwords(const struct new_users *users, bool (*is_odd)(struct bytes), unsigned *first_line_r)
{
	size_t count = 0;

	for (size_t i = 0; i < users->count; i++) {
		const struct new_user *u = &users->at[i];

		if (u->has_plain_password && is_odd(bytes_of(u->hash)) && count++ == 0)
			*first_line_r = u->line;
	}
	return count;
}

static bool has_outer_space(struct bytes password)
{
	return typed_trim(password).n < password.n;
}

/* These may be intended: `openssl rand -hex 16` makes passwords that look like digests. */
static void warn_of_odd_passwords(const struct new_users *users, const char *path)
{
	unsigned first_line = 0;
	size_t count = count_odd_passwords(users, password_may_be_digest, &first_line);

	if (count > 0)
		(void)fprintf(
			stderr,
			"warning: %s: passwords that may be digests: %zu, the first in line %u. They are used as "
			"passwords. A digest belongs in the column \"hash\", after its scheme, such as {PLAIN-MD5} "
			"or {SHA256}; `roost user passwd --hash` corrects an existing user.\n",
			path, count, first_line);
	count = count_odd_passwords(users, has_outer_space, &first_line);
	if (count > 0)
		(void)fprintf(stderr,
		              "warning: %s: passwords that begin or end with a space: %zu, the first in line %u. The "
		              "space is part of the password; `roost user passwd` corrects an existing user.\n",
		              path, count, first_line);
}

/* The answer is the same for all hashes that need it, so the directory is asked once. */
static bool check_daemons_know_hashes(const struct new_users *users, const char *path, struct fault *why)
{
	for (size_t i = 0; i < users->count; i++) {
		const struct new_user *u = &users->at[i];

		if (!u->has_plain_password && password_hash_needs_upgrade(bytes_of(u->hash)))
			return daemon_features_check_hash(users->config, bytes_of(u->hash), why) ||
			       fault_context(why, "%s: line %u", path, u->line);
	}
	return true;
}

bool new_users_read_csv(struct new_users *users, const char *path, struct fault *why)
{
	struct buffer content = { 0 };
	struct typed_text text;
	bool ok = file_read_all(path, MAX_FILE_BYTES, &content, NULL, why) &&
	          (typed_text_open(&text, buffer_bytes(&content), path, why) || fault_context(why, "%s", path)) &&
	          read_rows(users, &text, why) && check_daemons_know_hashes(users, path, why);

	if (ok)
		warn_of_odd_passwords(users, path);
	ok = ok && new_users_hash_passwords(users, why);
	buffer_fini(&content);
	return ok;
}
