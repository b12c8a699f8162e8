/* last_logins.c - one LIST that returns an entry of METADATA with each INBOX (RFC 9590). Servers of an earlier version
 * do not have the entry. */
#include "last_logins.h"

#include "imap_admin.h"
#include "names.h"

#define ENTRY "/shared/vendor/roost/lastlogin"

struct asking {
	struct buffer prefix; /* of an INBOX's name, before the user's */
	last_login_fn *told;
	void *arg;
};

/* * METADATA user/fred (/shared/vendor/roost/lastlogin "2026-12-21T12:23:00Z") */
static void hear_metadata(void *arg, const struct imap_value *word)
{
	const struct asking *k = arg;
	const struct bytes prefix = buffer_bytes(&k->prefix), name = imap_value_text(word->next);
	const struct imap_value *when = imap_value_get(imap_value_after(word, 2), ENTRY);
	struct buffer user = { 0 };

	if (!imap_value_is(word, "METADATA") || !bytes_starts(name, prefix) || when == NULL ||
	    when->kind != IMAP_VALUE_TEXT)
		return;
	names_mutf7_to_utf8(bytes_from(name, prefix.n), &user);
	k->told(k->arg, buffer_bytes(&user), when->text);
	buffer_fini(&user);
}

bool last_logins_ask(struct imap_client *frontend, struct bytes user, last_login_fn *told, void *arg, struct fault *why)
{
	struct asking k = { .told = told, .arg = arg };
	struct buffer pattern = { 0 };
	char separator;
	bool ok = imap_client_separator(frontend, &separator, why);

	if (ok) {
		buffer_addf(&k.prefix, "user%c", separator);
		buffer_add(&pattern, buffer_bytes(&k.prefix));
		names_encode_user(user.n > 0 ? user : BYTES_LIT("%"), &pattern);
		ok = imap_admin_ask(frontend, "LIST \"\" ? RETURN (METADATA (" ENTRY "))",
		                    (struct bytes[]){ buffer_bytes(&pattern) }, hear_metadata, &k, why);
	}
	buffer_fini(&k.prefix);
	buffer_fini(&pattern);
	return ok;
}
