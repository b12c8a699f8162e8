/* login_file.c - parses the lines of a file of logins. A problem with a line quotes none of it, because any part may be
 * a password. */
#include "login_file.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <xxhash.h>

#include "arena_grow.h"
#include "clock.h"
#include "domain.h"
#include "file.h"
#include "password_hash.h"
#include "typed_text.h"
#include "user_logins.h"
#include "words.h"

#define MAX_FILE_SIZE (256u << 20)
#define NUMBER_OF_PIPES 1
#define MYSQL_HASH_SIZE 41 /* with its '*', which is no lock */

/* The fields after the hash in shadow(5). */
enum { SHADOW_CHANGED, SHADOW_MIN, SHADOW_MAX, SHADOW_WARN, SHADOW_INACTIVE, SHADOW_EXPIRES, SHADOW_FIELDS };

void login_file_fail(struct file_login *l, const char *problem)
{
	l->outcome = LOGIN_FAILED;
	l->problem = arena_str(&l->file->arena, bytes_of(problem));
}

/* A password in plain text gets a new salt in each run, so its hashes cannot be compared. */
bool login_file_has_password(const struct file_login *l, struct bytes stored)
{
	return l->password.n > 0 ? password_hash_verify(stored, l->password, NULL) == PASSWORD_RIGHT
	                         : bytes_equal(stored, l->hash);
}

static struct bytes spelled_login(struct login_file *f, struct bytes name)
{
	struct buffer spelled = { 0 };

	domain_spell_user(f->config, name, &spelled);
	return arena_adopt(&f->arena, &spelled);
}

bool login_file_rename(struct login_file *f, const char *pair, struct fault *why)
{
	struct bytes name = bytes_of(pair);
	const struct bytes old = bytes_cut(&name, '=');

	if (old.n == 0 || name.n == 0)
		return fault_set(why, FAULT_CLIENT, "--rename takes OLD=NEW");
	f->unused_names++;
	return map_put(&f->new_names, spelled_login(f, old), arena_str(&f->arena, name)) == NULL ||
	       fault_set(why, FAULT_CLIENT, "--rename names %.*s twice", BYTES_FMT(old));
}

void login_file_accept(struct login_file *f, const char *name)
{
	(void)map_put(&f->accepted, spelled_login(f, bytes_of(name)), f);
}

static bool is_privileged(const struct login_file *f, struct bytes name)
{
	return cluster_server(f->cluster, name) != NULL || login_name_is_special(f->config, name);
}

/* REST follows the password in a passwd-file. Returns the first of its extra fields that is among KEYS, or nothing. */
static struct bytes find_extra_field(struct bytes rest, const char *keys)
{
	struct bytes word;

	for (size_t i = 0; i < 5; i++) /* uid, gid, gecos, home and shell */
		(void)bytes_cut(&rest, ':');
	while (typed_next_word(&rest, &word)) {
		const struct bytes key = bytes_cut(&word, '=');

		if (bytes_has_word(bytes_of(keys), key))
			return key;
	}
	return BYTES_NONE;
}

/* Importing such a line would lift its restriction. */
static bool check_unrestricted(struct bytes rest, struct fault *why)
{
	const struct bytes key = find_extra_field(rest, "allow_nets allow_real_nets noauthenticate");

	return key.n == 0 || fault_set(why, FAULT_CLIENT, "the field %.*s is not supported", BYTES_FMT(key));
}

/* Whether REST, which follows the hash, is from /etc/shadow. DAYS gets -1 for an empty field. */
static bool read_shadow_fields(struct bytes rest, int64_t days[SHADOW_FIELDS])
{
	for (size_t i = 0; i < SHADOW_FIELDS; i++) {
		const bool is_last = bytes_find(rest, ':') == rest.n;
		const struct bytes field = bytes_cut(&rest, ':');
		uint64_t number = 0;

		if (is_last || (field.n > 0 && !bytes_to_u64(field, INT32_MAX, &number)))
			return false;
		days[i] = field.n > 0 ? (int64_t)number : -1;
	}
	return typed_trim(rest).n == 0;
}

static bool has_shadow_expired(const int64_t days[SHADOW_FIELDS])
{
	const int64_t today = clock_wall_s() / 86400;

	if (days[SHADOW_EXPIRES] >= 0 && today >= days[SHADOW_EXPIRES])
		return true;
	if (days[SHADOW_CHANGED] <= 0 || days[SHADOW_MAX] < 0 || days[SHADOW_INACTIVE] < 0)
		return false;
	return today > days[SHADOW_CHANGED] + days[SHADOW_MAX] + days[SHADOW_INACTIVE];
}

static bool is_plain_scheme(struct bytes scheme)
{
	return words_have(BYTES_LIT("PLAIN CLEAR CLEARTEXT"), bytes_cut(&scheme, '.'));
}

/* A '!' or '*' before the hash or its scheme locks it, but may also begin a password in plain text. Returns whether
 * *TEXT is locked, and then removes the lock from it. */
static bool cut_hash_lock(struct login_file *f, struct bytes *text)
{
	const size_t start = bytes_starts(*text, BYTES_LIT("{")) ? bytes_find(*text, '}') + 1 : 0;
	const struct bytes scheme = start > 0 ? bytes_sub(*text, 1, start - 2) : bytes_of(f->default_scheme);
	struct bytes hash = bytes_from(*text, start);

	if (hash.n == 0 || (hash.p[0] != '!' && hash.p[0] != '*'))
		return false;
	if (hash.p[0] == '*' && hash.n == MYSQL_HASH_SIZE && bytes_find(hash, '$') == hash.n &&
	    bytes_find(hash, '{') == hash.n)
		return false;
	while (hash.n > 0 && (hash.p[0] == '!' || hash.p[0] == '*'))
		hash = bytes_from(hash, 1);
	if (is_plain_scheme(scheme) && (start > 0 || !password_looks_like_hash(hash)))
		return false;
	*text = bytes_of(arena_printf(&f->arena, "%.*s%.*s", BYTES_FMT(bytes_sub(*text, 0, start)), BYTES_FMT(hash)));
	return true;
}

/* *HASH and REST are the fields of a passwd-file after the name. */
static void read_lock(struct login_file *f, struct file_login *l, struct bytes *hash, struct bytes rest)
{
	const struct bytes key = find_extra_field(rest, "nologin fail");
	int64_t days[SHADOW_FIELDS];
	const bool is_shadow = read_shadow_fields(rest, days);

	if (cut_hash_lock(f, hash))
		l->lock = "the hash is locked";
	else if (key.n > 0)
		l->lock = arena_printf(&f->arena, "the line has %.*s", BYTES_FMT(key));
	else if (is_shadow && has_shadow_expired(days))
		l->lock = "the account has expired";
	l->needs_account = is_shadow && l->lock != NULL && !password_looks_like_hash(*hash);
}

/* As in Dovecot, a brace always begins a scheme. Even in a file of plain passwords, a hash is no password. */
static bool has_default_scheme(const struct login_file *f, struct bytes text)
{
	const bool is_plain = is_plain_scheme(bytes_of(f->default_scheme));

	return !bytes_starts(text, BYTES_LIT("{")) && !(is_plain && password_looks_like_hash(text));
}

/* REST follows the name. A lock holds even if the hash cannot be imported. */
static bool read_hash(struct login_file *f, struct file_login *l, struct bytes rest, struct fault *why)
{
	struct bytes text = l->is_of_users_file ? typed_before_remark(rest) : bytes_cut(&rest, ':');
	struct buffer given = { 0 }, stored = { 0 }, password = { 0 };
	bool ok;

	if (!l->is_of_users_file)
		read_lock(f, l, &text, rest);
	if (!l->is_of_users_file && has_default_scheme(f, text))
		buffer_addf(&given, "{%s}", f->default_scheme);
	buffer_add(&given, text);
	ok = (text.n > 0 ||
	      fault_set(why, FAULT_CLIENT, "the password is empty, and Roost has no login without one")) &&
	     (l->is_of_users_file || check_unrestricted(rest, why)) &&
	     password_hash_plain_text(buffer_bytes(&given), &password, why) &&
	     password_hash_import(f->config, buffer_bytes(&given), &stored, why);
	l->hash = arena_adopt(&f->arena, &stored);
	l->password = arena_adopt(&f->arena, &password);
	buffer_fini(&given);
	if (!ok)
		l->hash = l->password = BYTES_NONE;
	return ok || l->lock != NULL;
}

/* Two spellings of a name can be two people, and neither must get the other's account. */
static void check_unique(struct login_file *f, struct file_login *l)
{
	struct file_login *other = map_put(&f->by_user, spelled_login(f, l->name), l);

	if (other != NULL) {
		login_file_fail(l, arena_printf(&f->arena, "line %u has the same user", other->line));
		login_file_fail(other, arena_printf(&f->arena, "line %u has the same user", l->line));
	}
}

static void add_line(struct login_file *f, struct bytes line, unsigned number)
{
	struct file_login *l = arena_alloc(&f->arena, sizeof(*l));
	const bool has_colon = bytes_find(line, ':') < line.n;
	const struct bytes name = typed_trim(bytes_cut(&line, ':')), spelled = spelled_login(f, name);
	const char *new_name = map_get(&f->new_names, spelled);
	struct fault why;

	f->unused_names -= new_name != NULL && f->unused_names > 0;
	if (f->only_user != NULL && !bytes_equal(spelled, spelled_login(f, bytes_of(f->only_user))))
		return;
	*l = (struct file_login){ .file = f,
		                  .name = new_name != NULL ? bytes_of(new_name) : arena_copy(&f->arena, name),
		                  .line = number };
	if (f->accepted.n > 0)
		l->is_accepted = map_get(&f->accepted, spelled) != NULL ||
		                 map_get(&f->accepted, spelled_login(f, l->name)) != NULL;
	if (map_get(&f->denied, spelled) != NULL)
		l->lock = "--deny names the user";
	l->is_of_users_file = l->lock == NULL && bytes_starts(typed_trim(line), BYTES_LIT("SCRAM-SHA-256$"));
	f->logins = arena_grow(&f->arena, f->logins, f->count, &f->capacity, sizeof(l));
	f->logins[f->count++] = l;
	if (is_privileged(f, l->name) || is_privileged(f, spelled_login(f, l->name))) {
		l->outcome = LOGIN_PRIVILEGED;
		return;
	}
	if (l->name.n == 0 || l->name.n > USERS_NAME_MAX)
		login_file_fail(l, "the name is empty or too long");
	else if (!has_colon && l->lock == NULL)
		login_file_fail(l, "the line is not NAME:HASH");
	else if (!read_hash(f, l, line, &why))
		login_file_fail(l, why.what);
	check_unique(f, l);
}

/* The caller frees CONTENT in either case. */
static bool open_login_text(const char *path, struct buffer *content, struct typed_text *text_r, struct fault *why)
{
	if (!file_read_all(path, MAX_FILE_SIZE, content, NULL, why))
		return false;
	return typed_text_open(text_r, buffer_bytes(content), path, why) || typed_text_fault(text_r, why);
}

bool login_file_deny(struct login_file *f, const char *path, struct fault *why)
{
	struct buffer content = { 0 };
	struct typed_text text;
	struct bytes line;
	const bool ok = open_login_text(path, &content, &text, why);

	while (ok && typed_text_entry(&text, &line))
		(void)map_put(&f->denied, spelled_login(f, typed_trim(bytes_cut(&line, ':'))), f);
	buffer_fini(&content);
	return ok;
}

/* The API passes each request's text as /dev/stdin, which may be a file without a name. */
static void identify_login_file(struct login_file *f)
{
	char *path = realpath(f->path, NULL);
	struct stat status;

	f->is_pipe = path == NULL || stat(path, &status) != 0 || !S_ISREG(status.st_mode);
	f->number = f->is_pipe ? NUMBER_OF_PIPES : (XXH3_64bits(path, bytes_of(path).n) >> 24) | 2;
	free(path);
}

bool login_file_read(struct login_file *f, struct fault *why)
{
	struct buffer content = { 0 };
	struct typed_text text;
	struct bytes line;
	const bool ok = open_login_text(f->path, &content, &text, why);

	identify_login_file(f);
	f->lacks_last_line_break = !bytes_ends(buffer_bytes(&content), BYTES_LIT("\n"));
	while (ok && typed_text_entry(&text, &line))
		add_line(f, line, text.line);
	buffer_fini(&content);
	return ok &&
	       (f->unused_names == 0 ||
	        fault_set(why, FAULT_CLIENT, "%s lacks a login that --rename names; nothing was imported", f->path));
}

void login_file_fini(struct login_file *f)
{
	map_fini(&f->by_user);
	map_fini(&f->new_names);
	map_fini(&f->denied);
	map_fini(&f->accepted);
	arena_fini(&f->arena);
}
