/* login_relay.c - runs a frontend's attempts as ordinary logins, and issues their tickets. The frontend is not trusted,
 * so it only names a service, and the rules for that are here. */
#include "login_relay.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "login_private.h"
#include "login_ticket.h"
#include "ticket_key.h"
#include "user_name.h"

struct relayed_attempt {
	struct login_relay *relay;
	uint64_t id;
	struct login login;
	struct login_client client;
	struct identity identity;
};

static void answer_relayed(void *attempt, enum login_result result);

static bool may_use_admin_port(void *attempt, struct fault *why)
{
	const struct relayed_attempt *a = attempt;
	const struct config *c = a->relay->service->config;

	return a->identity.is_admin ||
	       user_name_same(c, bytes_of(a->identity.authcid), bytes_of(config_string(c, "proxy_authname"))) ||
	       fault_set(why, FAULT_CLIENT, "not one of admins");
}

#define FOR_MAIL_CLIENTS .done = answer_relayed, .takes_tokens = true, .has_mailboxes = true

static const struct login_class relayed_classes[] = {
	{ .protocol = "imap", FOR_MAIL_CLIENTS },
	{ .protocol = "pop", FOR_MAIL_CLIENTS },
	{ .protocol = "sieve", FOR_MAIL_CLIENTS },
	{ .protocol = "smtp", FOR_MAIL_CLIENTS },
	{ .protocol = "jmap", FOR_MAIL_CLIENTS, .audience = LOGIN_FOR_INBOX_OWNERS },
	{ .protocol = "dav", FOR_MAIL_CLIENTS, .audience = LOGIN_FOR_INBOX_OWNERS },
	{ .protocol = "lmtp", .done = answer_relayed, .is_for_delivery = true },
	{ .protocol = "imap", .done = answer_relayed, .may = may_use_admin_port },
};

const char *login_relay_service(const struct login_class *class)
{
	return class->has_mailboxes || class->is_for_delivery ? class->protocol : "admin";
}

static const struct login_class *find_relayed_class(struct bytes service)
{
	for (size_t i = 0; i < sizeof(relayed_classes) / sizeof(relayed_classes[0]); i++) {
		if (bytes_equal_str(service, login_relay_service(&relayed_classes[i])))
			return &relayed_classes[i];
	}
	return NULL;
}

/* ATTEMPT may be NULL. */
static void free_relayed(void *attempt)
{
	struct relayed_attempt *a = attempt;

	if (a == NULL)
		return;
	login_fini(&a->login);
	identity_fini(&a->identity);
	free(a);
}

static void send_relayed_identity(const struct relayed_attempt *a, struct login_message m)
{
	const struct config *c = a->relay->service->config;
	const char *service = a->login.class->protocol;
	const struct identity *id = &a->identity;
	struct buffer permit = { 0 }, ticket = { 0 };

	if (id->permit != NULL) {
		struct permit masked = *id->permit;

		masked.secret = password_mask(c, masked.secret);
		permit_write(&masked, &permit);
		if (strcmp(service, "smtp") != 0 && !a->client.has_used_ticket)
			ticket_issue(c, service, id->permit, &ticket);
	}
	m.flags |= id->suits_jmap ? WIRE_SUITS_JMAP : 0u;
	m.given = a->login.given;
	m.name = bytes_of(id->authcid);
	m.user = bytes_of(id->user);
	m.account = bytes_of(id->account);
	m.data = buffer_bytes(&a->login.success);
	m.detail = buffer_bytes(&permit);
	m.ticket = buffer_bytes(&ticket);
	login_message_send(a->relay->conn, &m);
	buffer_fini(&permit);
	buffer_fini(&ticket);
}

static void answer_relayed(void *attempt, enum login_result result)
{
	const struct relayed_attempt *a = attempt;
	const struct login_message m = { .id = a->id,
		                         .code = result,
		                         .flags = a->login.is_spent ? WIRE_IS_SPENT : 0,
		                         .count = a->login.failures,
		                         .data = login_challenge(&a->login) };

	if (result == LOGIN_OK)
		send_relayed_identity(a, m);
	else
		login_message_send(a->relay->conn, &m);
	if (result != LOGIN_CONTINUE)
		free_relayed(map_take_u64(&a->relay->attempts, a->id));
}

static void begin_relayed(struct login_relay *r, const struct login_class *class, const struct login_message *m)
{
	struct relayed_attempt *a = must_calloc(1, sizeof(*a));
	struct login *l = &a->login;

	a->relay = r;
	a->id = m->id;
	a->client = (struct login_client){ .at = login_message_client(m),
		                           .conn_id = m->connection,
		                           .position = m->position,
		                           .ends_tls = (m->flags & WIRE_ENDS_TLS) != 0,
		                           .tls_facts = m->tls };
	(void)map_put_u64(&r->attempts, a->id, a);
	l->relayed = &a->client;
	l->is_from_webmail = (m->flags & WIRE_IS_FORWARDED) != 0;
	l->failures = (uint16_t)m->count;
	l->given = m->given;
	l->accepted = (m->flags & WIRE_IS_REPEATED) != 0 ? m->given : 0;
	login_init(l, class, r->service, r->conn, &a->identity, a);
	login_report(l, m->kind == WIRE_PASSWORD ? login_password(l, m->name, m->data)
	                                         : login_start(l, m->name, (m->flags & WIRE_HAS_DATA) != 0, m->data));
}

/* A response for an unknown attempt follows a restart of this process. */
void login_relay_handle(struct login_relay *r, const struct login_message *m)
{
	const struct login_class *class = find_relayed_class(m->service);
	struct relayed_attempt *a = map_get_u64(&r->attempts, m->id);

	if (m->kind == WIRE_RESPONSE && a != NULL && a->login.phase == LOGIN_EXCHANGE) {
		a->client.position = m->position;
		login_report(&a->login, login_line(&a->login, m->data));
		return;
	}
	free_relayed(map_take_u64(&r->attempts, m->id));
	if (m->kind == WIRE_ABANDON)
		return;
	if (m->kind != WIRE_RESPONSE && class != NULL &&
	    r->attempts.n < config_number(r->service->config, "max_connections"))
		begin_relayed(r, class, m);
	else
		login_message_send(r->conn, &(struct login_message){ .id = m->id, .code = LOGIN_UNAVAILABLE });
}

void login_relay_fini(struct login_relay *r)
{
	map_fini_with(&r->attempts, free_relayed);
}
