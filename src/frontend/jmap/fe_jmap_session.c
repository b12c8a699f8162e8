/* fe_jmap_session.c - the Session resource (RFC 8620 section 2), with the capabilities of the site and of each account.
 */
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "capabilities.h"
#include "clock.h"
#include "fe_jmap_ticket.h"
#include "fe_push.h"
#include "fe_web.h"
#include "jmap_method.h"
#include "jmap_query.h"
#include "managesieve_command.h"
#include "net_address.h"
#include "policy.h"
#include "public_site.h"
#include "sieve_config.h"
#include "version.h"
#include "words.h"

struct session_inquiry {
	struct http_exchange *x;
	struct fe_caller user;
	struct fe_call_lookup *lookup;
	struct buffer ticket; /* empty unless the client is a browser */
};

/* Without `public_name`, only a client on this host can be given an address that is certain to work. */
bool fe_jmap_add_session_url(const struct frontend *fe, const struct conn *c, struct buffer *to)
{
	struct public_site site = public_site_of(fe->config);
	char local[NET_ADDRESS_MAX];

	if (site.name.n == 0 && conn_is_loopback(c)) {
		net_address_of_conn(c, local);
		site = (struct public_site){ .name = net_address_host(bytes_of(local)),
			                     .ports[PUBLIC_HTTP] = fe->http_port };
	}
	if (!config_switch(fe->config, "jmap") || !capabilities_have_jmap(fe->capabilities) || site.name.n == 0)
		return false;
	if (site.ports[PUBLIC_HTTPS] == 0 &&
	    (site.ports[PUBLIC_HTTP] == 0 || !auth_may_send_plain(fe->config, false, conn_is_loopback(c))))
		return false;
	public_site_add_origin(&site, to);
	buffer_add_str(to, "/.well-known/jmap");
	return true;
}

static json_t *list_of_words(struct bytes words)
{
	json_t *list = json_array();
	struct bytes word;

	while (words_next(&words, &word))
		(void)json_array_append_new(list, jmap_string(word));
	return list;
}

/* ---- the capabilities of an account; NULL: it lacks that one ---- */

static json_t *describe_mail(const struct fe_caller *user, const struct fe_call_account *a)
{
	/* The header, the text and what the MTA adds need room too. Base64 with its line ends takes 78 bytes for 57. */
	const uint64_t max_message = user->shard->fe->max_message;
	const json_int_t max_attachments = (json_int_t)((max_message - max_message / 50) / 78 * 57);

	if (!a->has_mail)
		return NULL;
	return json_pack("{s:i,s:n,s:i,s:I,s:o,s:b}", "maxMailboxesPerEmail", JMAP_MAX_MAILBOXES_PER_EMAIL,
	                 "maxMailboxDepth", "maxSizeMailboxName", JMAP_MAX_MAILBOX_NAME, "maxSizeAttachmentsPerEmail",
	                 max_attachments, "emailQuerySortOptions",
	                 list_of_words(BYTES_LIT("receivedAt size from to subject sentAt hasKeyword "
	                                         "allInThreadHaveKeyword someInThreadHaveKeyword")),
	                 "mayCreateTopLevelMailbox", a->may_create_at_top);
}

static json_t *describe_submission(const struct fe_caller *user, const struct fe_call_account *a)
{
	char seconds[16];

	(void)snprintf(seconds, sizeof(seconds), "%d", JMAP_MAX_DELAYED_SEND_S);
	return !a->is_personal ? NULL
	                       : json_pack("{s:i,s:{s:[s,o]}}", "maxDelayedSend", JMAP_MAX_DELAYED_SEND_S,
	                                   "submissionExtensions", "FUTURERELEASE", seconds,
	                                   jmap_date(clock_wall_s() + JMAP_MAX_DELAYED_SEND_S, 0));
}

static json_t *describe_sieve(const struct fe_caller *user, const struct fe_call_account *a)
{
	const struct config *config = user->shard->fe->config;
	struct buffer words = { 0 };
	struct sieve_config sieve;
	struct fault why;
	json_t *extensions;

	if (!a->is_personal || !sieve_config_read(config, &sieve, &why))
		return NULL;
	sieve_extensions_write(&words, sieve.extensions);
	extensions = list_of_words(buffer_bytes(&words));
	buffer_fini(&words);
	return json_pack("{s:i,s:I,s:I,s:I,s:o,s:o,s:o}", "maxSizeScriptName", MANAGESIEVE_NAME_MAX, "maxSizeScript",
	                 (json_int_t)sieve.max_script_size, "maxNumberScripts",
	                 (json_int_t)config_number(config, "sieve_maxscripts"), "maxNumberRedirects",
	                 (json_int_t)sieve.options.max_redirects, "sieveExtensions", extensions, "notificationMethods",
	                 jmap_list_has(extensions, "enotify") ? json_pack("[s]", "mailto") : json_null(),
	                 "externalLists",
	                 jmap_list_has(extensions, "extlists") ? json_pack("[s,s]", "urn", "tag") : json_null());
}

static json_t *describe_blobs(const struct fe_caller *user, const struct fe_call_account *a)
{
	return json_pack("{s:I,s:i,s:o,s:o}", "maxSizeBlobSet", (json_int_t)user->shard->fe->max_message,
	                 "maxDataSources", 64, "supportedTypeNames", list_of_words(BYTES_LIT("Mailbox Thread Email")),
	                 "supportedDigestAlgorithms", list_of_words(BYTES_LIT("sha-256 sha-512 sha")));
}

static json_t *describe_principals(const struct fe_caller *user, const struct fe_call_account *a)
{
	return a->is_personal ? json_pack("{s:s}", "currentUserPrincipalId", user->id) : NULL;
}

static json_t *describe_personal(const struct fe_caller *user, const struct fe_call_account *a)
{
	return a->is_personal ? json_object() : NULL;
}

static json_t *describe_with_mail(const struct fe_caller *user, const struct fe_call_account *a)
{
	return a->has_mail ? json_object() : NULL;
}

static json_t *describe_contacts(const struct fe_caller *user, const struct fe_call_account *a)
{
	return a->has_contacts
	               ? json_pack("{s:i,s:b}", "maxAddressBooksPerCard", 1, "mayCreateAddressBook", a->is_personal)
	               : NULL;
}

static const struct {
	const char *uri;
	json_t *(*describe)(const struct fe_caller *user, const struct fe_call_account *a);
} account_capabilities[] = {
	{ JMAP_URN "mail", describe_mail },
	{ JMAP_URN "mail:share", describe_with_mail },
	{ JMAP_URN "submission", describe_submission },
	{ JMAP_URN "vacationresponse", describe_personal },
	{ JMAP_URN "quota", describe_with_mail },
	{ JMAP_URN "sieve", describe_sieve },
	{ JMAP_URN "blob", describe_blobs },
	{ JMAP_URN "mdn", describe_personal },
	{ JMAP_URN "principals", describe_principals },
	{ JMAP_URN "contacts", describe_contacts },
};

#define ACCOUNT_CAPABILITY_COUNT (sizeof(account_capabilities) / sizeof(account_capabilities[0]))

json_t *fe_jmap_describe_account(const struct fe_caller *user, const struct fe_call_account *a)
{
	json_t *capabilities = json_pack("{s:{}}", JMAP_URN "core");

	for (size_t i = 0; i < ACCOUNT_CAPABILITY_COUNT; i++) {
		json_t *value = account_capabilities[i].describe(user, a);

		if (value != NULL)
			(void)json_object_set_new(capabilities, account_capabilities[i].uri, value);
	}
	if (!a->is_shared)
		(void)json_object_set_new(capabilities, JMAP_URN "principals:owner",
		                          json_pack("{s:s,s:s}", "accountIdForPrincipal", user->id, "principalId",
		                                    a->id));
	return json_pack("{s:o,s:b,s:b,s:o}", "name", jmap_string(bytes_of(a->name)), "isPersonal", a->is_personal,
	                 "isReadOnly", a->is_read_only, "accountCapabilities", capabilities);
}

/* ---- the resource ---- */

static void remove_unserved_capabilities(const struct frontend *fe, json_t *capabilities)
{
	if (!config_switch(fe->config, "dav"))
		(void)json_object_del(capabilities, JMAP_URN "contacts");
}

static json_t *describe_site(const struct frontend *fe)
{
	json_t *capabilities = json_pack("{s:{s:I,s:i,s:i,s:i,s:i,s:i,s:i,s:o}}", JMAP_URN "core", "maxSizeUpload",
	                                 (json_int_t)fe->max_message, "maxConcurrentUpload",
	                                 JMAP_MAX_CONCURRENT_UPLOADS, "maxSizeRequest", JMAP_MAX_REQUEST_BYTES,
	                                 "maxConcurrentRequests", JMAP_MAX_CONCURRENT_REQUESTS, "maxCallsInRequest",
	                                 JMAP_MAX_CALLS, "maxObjectsInGet", JMAP_MAX_GET, "maxObjectsInSet",
	                                 JMAP_MAX_SET, "collationAlgorithms",
	                                 json_pack("[s]", jmap_collation_names[JMAP_UNICODE_CASEMAP]));

	for (size_t i = 0; i < ACCOUNT_CAPABILITY_COUNT; i++)
		(void)json_object_set_new(capabilities, account_capabilities[i].uri, json_object());
	(void)json_object_set_new(json_object_get(capabilities, JMAP_URN "sieve"), "implementation",
	                          json_string("Roost"));
	remove_unserved_capabilities(fe, capabilities);
	return capabilities;
}

/* All frontends with the same configuration arrive at the same state. */
void fe_jmap_session_state(const struct fe_caller *user, const struct fe_call_accounts *accounts,
                           char state_r[FE_JMAP_STATE_SIZE])
{
	static const char *const texts[] = { "public_name", "sieve_extensions", "sieve_maxscriptsize" };
	static const char *const numbers[] = { "maxmessagesize", "sieve_maxscripts", "sieve_max_redirects" };
	const struct config *config = user->shard->fe->config;
	struct buffer facts = { 0 };

	buffer_add_str(&facts, roost_version);
	buffer_add_bytes32(&facts, config_words(config, "public_ports"));
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		buffer_add_bytes32(&facts, bytes_of(config_string(config, texts[i])));
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		buffer_add_u64le(&facts, config_number(config, numbers[i]));
	for (const struct fe_call_account *a = accounts->at; a < accounts->at + accounts->count; a++)
		buffer_addf(&facts, "%s %d%d%d%d %s\n", a->id, a->is_read_only, a->may_create_at_top, a->has_mail,
		            a->has_contacts, a->name);
	fe_push_add_vapid_key(&facts);
	fe_call_digest(buffer_bytes(&facts), state_r, FE_JMAP_STATE_SIZE);
	buffer_fini(&facts);
}

static void add_session_urls(json_t *session, struct bytes origin)
{
	static const char *const urls[][2] = {
		{ "apiUrl", "/jmap/api" },
		{ "downloadUrl", "/jmap/download/{accountId}/{blobId}/{name}?type={type}" },
		{ "uploadUrl", "/jmap/upload/{accountId}" },
		{ "eventSourceUrl", "/jmap/eventsource?types={types}&closeafter={closeafter}&ping={ping}" },
	};

	for (size_t i = 0; i < sizeof(urls) / sizeof(urls[0]); i++)
		(void)json_object_set_new(session, urls[i][0], json_sprintf("%.*s%s", BYTES_FMT(origin), urls[i][1]));
}

static json_t *describe_session(const struct fe_caller *user, const struct fe_call_accounts *accounts,
                                struct bytes origin)
{
	json_t *described = json_object(), *primary = json_object(), *session;
	char state[FE_JMAP_STATE_SIZE];

	for (size_t i = 0; i < accounts->count; i++)
		(void)json_object_set_new(described, accounts->at[i].id,
		                          fe_jmap_describe_account(user, &accounts->at[i]));
	for (size_t i = 0; i < ACCOUNT_CAPABILITY_COUNT; i++)
		(void)json_object_set_new(primary, account_capabilities[i].uri, json_string(user->id));
	remove_unserved_capabilities(user->shard->fe, primary);
	fe_jmap_session_state(user, accounts, state);
	session = json_pack("{s:o,s:o,s:o,s:o,s:s}", "capabilities", describe_site(user->shard->fe), "accounts",
	                    described, "primaryAccounts", primary, "username",
	                    jmap_string(bytes_of(accounts->at[0].name)), "state", state);
	add_session_urls(session, origin);
	fe_push_add_capabilities(session, user->id, origin);
	return session;
}

/* The ticket is not part of the state, so it never makes a client fetch the Session again. */
static void add_session_ticket(json_t *session, struct bytes ticket)
{
	if (ticket.n > 0)
		(void)json_object_set_new(session, "eventSourceUrl",
		                          json_sprintf("%s&ticket=%.*s", json_get_text(session, "eventSourceUrl"),
		                                       BYTES_FMT(ticket)));
}

static void send_session(void *arg, struct fe_call_accounts *accounts)
{
	struct session_inquiry *q = arg;
	struct buffer origin = { 0 }, body = { 0 };

	if (accounts == NULL) {
		http_respond_problem(q->x, 503, "The user's accounts cannot be read now.");
	} else {
		json_t *session;

		fe_web_add_origin(q->user.shard->fe, q->x, &origin);
		session = describe_session(&q->user, accounts, buffer_bytes(&origin));
		add_session_ticket(session, buffer_bytes(&q->ticket));
		jmap_json_write(&body, session);
		json_decref(session);
		http_add_field(q->x, "Cache-Control", BYTES_LIT("no-cache, no-store, must-revalidate"));
		http_respond(q->x, 200, "application/json", buffer_bytes(&body));
	}
	buffer_fini(&origin);
	buffer_fini(&body);
	buffer_fini(&q->ticket);
	free(q);
}

static void abort_session_inquiry(void *arg)
{
	struct session_inquiry *q = arg;

	fe_call_lookup_cancel(&q->lookup);
	buffer_fini(&q->ticket);
	free(q);
}

static void begin_session_inquiry(struct http_exchange *x, const struct fe_caller *user)
{
	struct session_inquiry *q;

	if (http_request_of(x)->host.n == 0 && !config_is_set(user->shard->fe->config, "public_name")) {
		http_respond_problem(x, 400, "The request has no Host, and the frontend has no public_name.");
		return;
	}
	q = must_alloc(sizeof(*q));
	*q = (struct session_inquiry){ .x = x, .user = *user, .lookup = fe_call_look_up(user, true, send_session, q) };
	if (http_field(x, "Origin").n > 0 || http_field(x, "Sec-Fetch-Site").n > 0)
		(void)fe_jmap_add_ticket(user->shard->fe, STREAM_TICKET_IN_SESSION, user->permit, &q->ticket);
	http_on_abort(x, abort_session_inquiry, q);
}

void fe_jmap_serve_session(struct frontend *fe, struct http_exchange *x)
{
	fe_jmap_authenticate(fe, x, "GET, HEAD", begin_session_inquiry);
}
