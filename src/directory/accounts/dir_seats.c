/* dir_seats.c - applies a domain's limit on users to the INBOXes that servers create for CREATE, autocreate or imports.
 *
 * Such an INBOX normally gets its account afterwards, which is too late for a refusal. In a domain with a limit, the
 * reservation of its name therefore waits until an empty account has taken one of the domain's seats. These accounts
 * are created one at a time, and each waiting command is then judged again. */
#include "dir_accounts_private.h"
#include "domain_limits.h"

static bool occupy_seat(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct dir_accounts *a = arg;
	struct account account;

	if (!account_check_new(t, a->dir->config, buffer_bytes(&a->seat.user), why))
		return false;
	account_create(t, buffer_bytes(&a->seat.user), &account);
	return true;
}

static void end_seat_update(void *arg, const struct fault *why)
{
	struct dir_accounts *a = arg;

	a->seat.is_updating = false;
	a->seat.has_failed = why != NULL;
	accounts_wake(a, 0);
}

static void begin_seat_update(struct dir_accounts *a, struct bytes user)
{
	buffer_clear(&a->seat.user);
	buffer_add(&a->seat.user, user);
	a->seat.is_updating = true;
	a->seat.has_failed = false;
	accounts_update(a, occupy_seat, end_seat_update, a);
}

enum admission seats_admit(struct dir_session *s, struct registry_txn *t, struct bytes user, const char **refusal_r)
{
	struct dir_accounts *a = s->dir->accounts;
	const bool has_failed = a->seat.has_failed && bytes_equal(buffer_bytes(&a->seat.user), user);
	struct account account;
	struct fault why;

	if (has_failed)
		a->seat.has_failed = false;
	if (account_by_name(t, a->dir->config, user, &account))
		return ADMISSION_GRANTED;
	if (!domain_check_room(t, DOMAIN_USERS, user, &why)) {
		*refusal_r = arena_printf(&s->arena, "[INUSE] %s", why.what);
		return ADMISSION_REFUSED;
	}
	if (domain_limit_read(t, domain_in_name(t, user), DOMAIN_USERS).max == DOMAIN_NO_LIMIT)
		return ADMISSION_GRANTED;
	if (has_failed || !accounts_are_ready(a)) {
		*refusal_r = "[INUSE] the user's account cannot be created now";
		return ADMISSION_REFUSED;
	}
	accounts_hold(a, s);
	if (!a->seat.is_updating)
		begin_seat_update(a, user);
	return ADMISSION_HELD;
}
