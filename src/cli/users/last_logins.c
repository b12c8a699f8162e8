/* last_logins.c - one LIST that returns an entry of METADATA with each INBOX (RFC 9590). Servers of an earlier version
 * do not have the entry. */
#include "last_logins.h"

#include "arena.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "names.h"

#define ENTRY "/shared/vendor/roost/lastlogin"

struct asking {
	struct buffer prefix; /* of an INBOX's name, before the user's */
	last_login_fn *told;
	void *arg;
};

/* * METADATA user/fred (/shared/vendor/roost/lastlogin "2026-12-21T12:23:00Z") */
static void hear_metadata(void *arg, struct bytes line)
{
	const struct asking *k = arg;
	struct bytes prefix = buffer_bytes(&k->prefix), name, entry, when;
	struct cursor c = cursor_of(line);
	struct buffer user = { 0 };
	struct arena a = { 0 };
	struct fault why;

	if (cursor_take(&c, '*') && cursor_take_nocase(&c, BYTES_LIT(" METADATA ")) &&
	    imap_take_astring(&c, &a, &name, &why) && bytes_starts(name, prefix) && cursor_take(&c, ' ') &&
	    cursor_take(&c, '(') && imap_take_astring(&c, &a, &entry, &why) && bytes_equal_str(entry, ENTRY) &&
	    cursor_take(&c, ' ') && imap_take_string(&c, &a, &when, &why)) {
		names_mutf7_to_utf8(bytes_from(name, prefix.n), &user);
		k->told(k->arg, buffer_bytes(&user), when);
	}
	buffer_fini(&user);
	arena_fini(&a);
}

bool last_logins_ask(struct imap_client *frontend, struct bytes user, last_login_fn *told, void *arg, struct fault *why)
{
	struct asking k = { .told = told, .arg = arg };
	struct buffer command = { 0 }, pattern = { 0 };
	char separator;
	bool ok = imap_client_separator(frontend, &separator, why);

	if (ok) {
		buffer_addf(&k.prefix, "user%c", separator);
		buffer_add(&pattern, buffer_bytes(&k.prefix));
		names_encode_user(user.n > 0 ? user : BYTES_LIT("%"), &pattern);
		buffer_add_str(&command, "LIST \"\" ");
		imap_write_string(&command, buffer_bytes(&pattern), true);
		buffer_add_str(&command, " RETURN (METADATA (" ENTRY "))");
		ok = imap_client_run(frontend, buffer_bytes(&command), hear_metadata, &k, why);
	}
	buffer_fini(&k.prefix);
	buffer_fini(&pattern);
	buffer_fini(&command);
	return ok;
}
