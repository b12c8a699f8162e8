/* last_login.c - moments in UTC, written as ISO 8601 has them, are in order as text: so they are compared as they are
 * stored. */
#include "last_login.h"

#include <string.h>

#include "clock.h"
#include "utc.h"

#define MINUTE_S 60

/* Whether what is noted for USER is as new as it has to be. A moment that is far in the future is from a wrong clock.
 */
static bool is_noted(struct store_view *v, struct bytes user, int64_t now, int64_t interval_s)
{
	const struct attribute of = { .user = user, .name = BYTES_LIT(LAST_LOGIN_ATTRIBUTE) };
	char from[UTC_TEXT], to[UTC_TEXT];
	struct bytes noted;

	if (store_view_attribute(v, 0, &of, &noted, NULL) != STORE_OK)
		return false;
	utc_text(now - interval_s, UTC_READABLE, from);
	utc_text(now + interval_s, UTC_READABLE, to);
	return bytes_compare(noted, bytes_of(from)) > 0 && bytes_compare(noted, bytes_of(to)) < 0;
}

static bool has_inbox(struct backend *b, struct store_view *v, struct bytes user)
{
	const struct names n = mail_names(&b->mail, user, false);
	struct buffer inbox = { 0 };
	struct mailbox m;
	bool has;

	names_inbox(&n, user, &inbox);
	has = inbox.n <= NAMES_MAX && store_view_mailbox(v, buffer_bytes(&inbox), &m, NULL) == STORE_OK;
	buffer_fini(&inbox);
	return has;
}

static void submit(struct backend *b, struct bytes user, int64_t now)
{
	struct attribute login = { .user = user, .name = BYTES_LIT(LAST_LOGIN_ATTRIBUTE) };
	char text[UTC_TEXT];

	/* To the minute: the connections that a mail program opens at once write the same, which is one entry. */
	utc_text(now - now % MINUTE_S, UTC_READABLE, text);
	login.value = bytes_of(text);
	backend_post_attribute(b, BYTES_NONE, &login);
}

void last_login_note(struct backend *b, struct bytes user)
{
	int64_t now = (int64_t)clock_wall_s(), interval_s = (int64_t)config_number(b->cfg, "lastlogin_interval_s");
	struct store_view *v = interval_s == 0 ? NULL : backend_view(b, NULL);
	bool is_due = v != NULL && !is_noted(v, user, now, interval_s) && has_inbox(b, v, user);

	store_view_close(&v);
	if (is_due)
		submit(b, user, now);
}
