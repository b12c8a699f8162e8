/* login_ticket.c - issues, verifies and renews tickets. The format is in docs/internals/login-process.md. */
#include "login_ticket.h"

#include <stdlib.h>
#include <string.h>

#include "base64.h"
#include "clock.h"
#include "cursor.h"
#include "keyring.h"
#include "names.h"
#include "registry.h"
#include "registry_position.h"
#include "ticket_key.h"
#include "url_token.h"

#define TICKET_FORMAT 1
#define TICKET_SALT_SIZE 16
/* Sessions survive an outage of the login process of this length. It is also the lifetime of an event's id in JMAP. */
#define TICKET_RENEWABLE_S 86400

struct opened_ticket {
	uint64_t issued_s, lifetime_s;
	uint64_t position; /* of the issuer's copy of the registry */
	char service[16];
	struct permit *permit; /* owned */
};

void ticket_issue(const struct config *c, const char *service, const struct permit *p, struct buffer *to)
{
	struct buffer content = { 0 }, sealed = { 0 };
	uint8_t salt[URL_KEY_SIZE];
	struct seal_key key;

	if (!url_key_make(salt) || !ticket_key_derive(c, 0, bytes_make(salt, TICKET_SALT_SIZE), key.secret))
		abort(); /* a login process does not start without the key */
	buffer_add_varint(&content, (uint64_t)clock_wall_s());
	buffer_add_varint(&content, config_number(c, "ticket_lifetime_s"));
	buffer_add_varint(&content, registry_position());
	buffer_add_str(&content, service);
	buffer_add_u8(&content, ' ');
	permit_write(p, &content);
	buffer_add(&sealed, bytes_make(salt, TICKET_SALT_SIZE));
	seal_block(&key, TICKET_FORMAT, buffer_bytes(&content), &sealed);
	base64url_encode(to, buffer_bytes(&sealed));
	buffer_fini(&content);
	buffer_fini(&sealed);
}

static void read_opened_ticket(struct bytes content, struct opened_ticket *t)
{
	struct cursor c = cursor_of(content);
	struct bytes service;

	if (!cursor_varint(&c, &t->issued_s) || !cursor_varint(&c, &t->lifetime_s) || !cursor_varint(&c, &t->position))
		return;
	content = cursor_rest(&c);
	service = bytes_cut(&content, ' ');
	(void)snprintf(t->service, sizeof(t->service), "%.*s", BYTES_FMT(service));
	t->permit = permit_read(content);
}

static bool open_ticket(const struct config *c, struct bytes ticket, struct opened_ticket *t, struct fault *why)
{
	struct buffer content = { 0 }, sealed = { 0 };
	const bool has_form = base64url_decode(&sealed, ticket) && sealed.n > TICKET_SALT_SIZE;
	struct seal_key key;

	*t = (struct opened_ticket){ 0 };
	for (size_t i = 0; has_form && t->permit == NULL &&
	                   ticket_key_derive(c, i, bytes_make(sealed.p, TICKET_SALT_SIZE), key.secret);
	     i++) {
		buffer_clear(&content);
		if (unseal_block(&key, TICKET_FORMAT, bytes_from(buffer_bytes(&sealed), TICKET_SALT_SIZE), &content))
			read_opened_ticket(buffer_bytes(&content), t);
	}
	buffer_fini(&content);
	buffer_fini(&sealed);
	if (t->permit == NULL)
		(void)fault_set(why, FAULT_CLIENT, "the ticket is missing, altered, or made with another ticket_key");
	return t->permit != NULL;
}

static bool check_ticket_age(const struct opened_ticket *t, uint64_t grace_s, struct fault *why)
{
	return (uint64_t)llabs(clock_wall_s() - (int64_t)t->issued_s) <= t->lifetime_s + grace_s ||
	       fault_set(why, FAULT_CLIENT, "the ticket has expired, or the clocks differ");
}

static struct permit_verdict judge_ticket(const struct config *c, struct users *users, struct permit *p)
{
	struct permit_context context = { registry_read(), c, users };
	const struct permit_verdict v = permit_judge(&context, p);

	registry_end(&context.registry);
	return v;
}

/* A copy of the registry that is not newer than the issuer's would take a new password for a changed one. */
static bool check_ticket_unrevoked(const struct config *c, const struct opened_ticket *t, struct fault *why)
{
	struct permit_verdict v;

	if (t->permit->holder.account[0] == '\0' || registry_position() <= t->position)
		return true;
	t->permit->is_foreign = true;
	v = judge_ticket(c, NULL, t->permit);
	return !permit_is_refused(v) || fault_set(why, FAULT_CLIENT, "the ticket is revoked: %s", v.reason);
}

static bool check_ticket_use(const struct config *c, const struct opened_ticket *t, const char *services,
                             struct bytes user, struct fault *why)
{
	const struct bytes own = bytes_of(t->permit->user.name != NULL ? t->permit->user.name : t->permit->holder.name);

	if (!bytes_has_word(bytes_of(services), bytes_of(t->service)))
		return fault_set(why, FAULT_CLIENT, "the ticket is for another service");
	return bytes_equal(own, user) || names_same_user(c, own, user) ||
	       fault_set(why, FAULT_CLIENT, "the ticket is for another user");
}

struct permit *ticket_verify(const struct config *c, struct bytes ticket, const char *services, struct bytes user,
                             struct fault *why)
{
	struct opened_ticket t;

	if (open_ticket(c, ticket, &t, why) && check_ticket_use(c, &t, services, user, why) &&
	    check_ticket_age(&t, 0, why) && check_ticket_unrevoked(c, &t, why))
		return t.permit;
	free(t.permit);
	return NULL;
}

static bool check_ticket_renewable(const struct config *c, struct users *users, const struct opened_ticket *t,
                                   struct fault *why)
{
	struct permit_verdict v;

	if (strcmp(t->service, TICKET_FOR_FRONTENDS) == 0)
		return fault_set(why, FAULT_CLIENT, "the ticket is not a session's");
	v = judge_ticket(c, users, t->permit);
	return v.state == PERMIT_VALID ||
	       fault_set(why, permit_is_refused(v) ? FAULT_CLIENT : FAULT_TRANSIENT, "%s", v.reason);
}

bool ticket_renew(const struct config *c, struct users *users, struct bytes ticket, struct buffer *to,
                  struct buffer *person_r, struct fault *why)
{
	struct opened_ticket t;
	const bool ok = open_ticket(c, ticket, &t, why) && check_ticket_age(&t, TICKET_RENEWABLE_S, why) &&
	                check_ticket_renewable(c, users, &t, why);

	if (ok) {
		ticket_issue(c, t.service, t.permit, to);
		buffer_add_str(person_r, permit_person(c, t.permit)->name);
	}
	free(t.permit);
	return ok;
}
