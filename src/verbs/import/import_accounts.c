/* import_accounts.c - who is imported, and files with secrets. Faults quote only a line's first field, as a password
 * may have slipped into the second. */
#include <string.h>

#include "import_private.h"

#include "arena_grow.h"
#include "file.h"
#include "user_name.h"

#define ACCOUNTS_FILE_MAX (256u << 20)
#define SECRET_FILE_MAX (64u << 10)

static bool read_text_file(struct arena *a, const char *path, size_t limit, struct bytes *text_r, struct fault *why)
{
	struct buffer b = { 0 };
	bool ok = file_read_all(path, limit, &b, NULL, why);

	*text_r = arena_copy(a, buffer_bytes(&b));
	if (b.n > 0)
		explicit_bzero(b.p, b.n);
	buffer_fini(&b);
	if (bytes_starts(*text_r, BYTES_LIT("\xef\xbb\xbf")))
		*text_r = bytes_from(*text_r, 3);
	return ok && (bytes_find(*text_r, '\0') == text_r->n ||
	              fault_set(why, FAULT_CLIENT, "%s holds NUL bytes: save it as UTF-8", path));
}

static struct bytes take_until(struct bytes *text, uint8_t end)
{
	struct bytes part = bytes_sub(*text, 0, bytes_find(*text, end));

	*text = bytes_from(*text, part.n + 1);
	while (end == ' ' && bytes_starts(*text, BYTES_LIT(" ")))
		*text = bytes_from(*text, 1);
	part.n -= bytes_ends(part, BYTES_LIT("\r"));
	return part;
}

const char *import_secret(struct arena *a, const char *path, struct fault *why)
{
	struct bytes text, line;

	if (!read_text_file(a, path, SECRET_FILE_MAX, &text, why))
		return NULL;
	line = take_until(&text, '\n');
	if (line.n > 0)
		return arena_str(a, line);
	(void)fault_set(why, FAULT_CLIENT, "the first line of %s is empty", path);
	return NULL;
}

bool import_accounts_add(struct import_job *j, struct bytes line, struct fault *why)
{
	uint8_t between = bytes_find(line, '\t') < line.n ? '\t' : ' ';
	struct bytes old = bytes_trim(take_until(&line, between));
	struct bytes name = bytes_trim(take_until(&line, between));
	const struct names names = names_of(j->args.config, BYTES_NONE, false);
	struct buffer canonical = { 0 };
	char *new_name;

	for (size_t i = 0; i < old.n; i++) {
		if (old.p[i] < ' ')
			return fault_set(why, FAULT_CLIENT, "a name holds a control character");
	}
	if (old.n == 0)
		return fault_set(why, FAULT_CLIENT, "the name at the source is empty");
	if (line.n == 0 && j->password == NULL && j->token_file == NULL)
		return fault_set(
			why, FAULT_CLIENT,
			"%.*s has no password: use --password-file, --token-file, or a third field in the file of --users",
			BYTES_FMT(old));
	user_name_canonical(j->args.config, name.n > 0 ? name : old, &canonical);
	new_name = arena_str(&j->arena, buffer_bytes(&canonical));
	buffer_fini(&canonical);
	if (!names_check_new_user(&names, bytes_of(new_name), why))
		return fault_set(why, FAULT_CLIENT, "%.*s needs a new name that a user of Roost can have",
		                 BYTES_FMT(old));
	if (map_put(&j->new_names, old, new_name) != NULL)
		return fault_set(why, FAULT_CLIENT, "%.*s is named twice", BYTES_FMT(old));
	j->accounts = arena_grow(&j->arena, j->accounts, j->account_count, &j->account_cap, sizeof(*j->accounts));
	j->accounts[j->account_count++] = (struct import_account){ .old_name = arena_str(&j->arena, old),
		                                                   .new_name = new_name,
		                                                   .password = line.n > 0 ? arena_str(&j->arena, line)
		                                                                          : NULL };
	return true;
}

static bool check_new_names(struct import_job *j, struct fault *why)
{
	struct map seen = { 0 };
	bool ok = j->account_count > 0 || fault_set(why, FAULT_CLIENT, "%s names no user", j->users_file);

	for (size_t i = 0; ok && i < j->account_count; i++) {
		const struct import_account *other = map_put(&seen, bytes_of(j->accounts[i].new_name), &j->accounts[i]);

		if (other != NULL)
			ok = fault_set(why, FAULT_CLIENT,
			               "%s and %s have the same new name: to merge them, import one after the other",
			               other->old_name, j->accounts[i].old_name);
	}
	map_fini(&seen);
	return ok;
}

bool import_accounts_read(struct import_job *j, struct fault *why)
{
	struct bytes text = BYTES_NONE;

	if (j->users_file != NULL && !read_text_file(&j->arena, j->users_file, ACCOUNTS_FILE_MAX, &text, why))
		return false;
	for (size_t number = 1; text.n > 0; number++) {
		struct bytes line = take_until(&text, '\n'), trimmed = bytes_trim(line);

		if (trimmed.n > 0 && trimmed.p[0] != '#' && !import_accounts_add(j, line, why))
			return fault_context(why, "%s:%zu", j->users_file, number);
	}
	return check_new_names(j, why);
}
