/* imap_admin.c - the administrator's account and the rules for TLS, from a tool's configuration. */
#include "imap_admin.h"

#include "alloc.h"
#include "imap_writer.h"
#include "login_ticket.h"
#include "net_address.h"
#include "separation.h"
#include "server_key.h"
#include "ticket_key.h"

#define ADMIN_CONNECT_MS 5000
#define ADMIN_IDLE_MS 60000

static uint64_t patience_ms = ADMIN_IDLE_MS;

void imap_admin_set_patience(uint64_t ms)
{
	patience_ms = ms;
}

/* A frontend must never see the password of a login process. The result lasts until this thread's next call. */
static const char *ticket_for_frontend(const struct config *config, const char *frontend)
{
	static thread_local char password[1024];
	const struct permit permit = { .id = frontend,
		                       .secret = ticket_worker_proof(config),
		                       .holder.name = config_string(config, "proxy_authname") };
	struct buffer ticket = { 0 };

	ticket_issue(config, TICKET_FOR_FRONTENDS, &permit, &ticket);
	(void)snprintf(password, sizeof(password), TICKET_PASSWORD_PREFIX "%.*s", BYTES_FMT(buffer_bytes(&ticket)));
	buffer_fini(&ticket);
	return password;
}

/* The result lasts until this thread's next call. */
static const char *secret_for_daemon(const struct config *config, const struct services *at, const char *password)
{
	static thread_local struct server_key key;

	if (at->frontend != NULL && is_login_process(config))
		return ticket_for_frontend(config, at->frontend);
	if (at->key_server[0] == '\0' || password == NULL)
		return password;
	key = server_key_make(at->key_server, password);
	return key.text;
}

struct client_stream_options imap_admin_options(const struct config *config, const struct services *at,
                                                enum service service)
{
	const char *address = at->at[service];
	const bool is_local = net_address_is_loopback(bytes_of(address));
	const char *authzid = config_string(config, "mupdate_authzid");
	const bool is_proxy = authzid != NULL && config_is_set(config, "proxy_authname");

	return (struct client_stream_options){
		.address = address,
		.is_plain = is_local || config_switch(config, "allowplaintext"),
		/* No certificate is issued for 127.0.0.1. */
		.tls = { .ca_file = config_string(config, "tls_client_ca_file"), .is_unverified = is_local },
		.user = config_string(config, is_proxy ? "proxy_authname" : "mupdate_authname"),
		.password = secret_for_daemon(config, at,
		                              config_string(config, is_proxy ? "proxy_password" : "mupdate_password")),
		.authzid = authzid,
		.connect_timeout_ms = ADMIN_CONNECT_MS,
		.idle_timeout_ms = ADMIN_IDLE_MS,
	};
}

static struct imap_client *new_admin_client(const struct config *config, const struct services *at, uint64_t idle_ms,
                                            struct fault *why)
{
	const enum service service = at->at[SERVICE_IMAP][0] != '\0' ? SERVICE_IMAP : SERVICE_IMAPS;
	struct client_stream_options options;

	if (at->at[service][0] == '\0') {
		(void)fault_set(why, FAULT_OPERATOR, "it serves no IMAP");
		return NULL;
	}
	options = imap_admin_options(config, at, service);
	if (options.password == NULL) {
		(void)config_fault(config, "mupdate_password", why, "is missing; an administrator asks");
		return NULL;
	}
	options.scheme = service_name(service);
	options.idle_timeout_ms = idle_ms;
	options.tls.wants_cluster_certificate = true;
	return imap_client_new(client_stream_new(&options));
}

/* The login process does a frontend's routing for its own workers. */
static struct imap_client *new_client_of_login_process(const struct config *config)
{
	static const struct services here = { .at[SERVICE_IMAP] = "127.0.0.1:143" };
	struct client_stream_options options = imap_admin_options(config, &here, SERVICE_IMAP);
	char *path = must_printf("%s/" WORKERS_SOCKET, config_string(config, "configdirectory"));
	struct imap_client *c;

	options.scheme = "imap";
	options.socket_path = path;
	options.idle_timeout_ms = patience_ms;
	c = imap_client_new(client_stream_new(&options));
	free(path);
	return c;
}

struct imap_client *imap_admin_new(const struct config *config, const struct services *at, struct fault *why)
{
	struct imap_client *c = at->frontend != NULL && is_login_process(config)
	                                ? new_client_of_login_process(config)
	                                : new_admin_client(config, at, patience_ms, why);

	if (c != NULL)
		c->before_folder_change = "ENABLE XSTANDARD";
	return c;
}

struct imap_client *imap_admin_open(const struct config *config, const struct services *at, struct names *names,
                                    struct fault *why)
{
	struct imap_client *c = imap_admin_new(config, at, why);

	if (c == NULL)
		return NULL;
	if (!(names != NULL ? imap_client_separator(c, &names->sep, why) : client_stream_open(c->stream, why)))
		imap_client_free(&c);
	else if (names != NULL)
		names->unix_sep = names->sep == '/';
	return c;
}

static void note_personal_namespace(void *arg, struct bytes response)
{
	struct names *names = arg;

	if (bytes_starts_nocase(response, BYTES_LIT("* NAMESPACE ")))
		names->alt = bytes_starts_nocase(response, BYTES_LIT("* NAMESPACE ((\"\" "));
}

struct imap_client *imap_admin_open_as(const struct config *config, const struct services *at, const char *user,
                                       struct names *names, struct fault *why)
{
	struct imap_client *c = imap_admin_new(config, at, why);

	if (c == NULL)
		return NULL;
	imap_client_act_as(c, user);
	/* The API's workers log in with their frontend's account, so a backend expects their choice of names. */
	if (config_switch(config, "domain_admins_keep_names") &&
	    !imap_client_run(c, BYTES_LIT("ENABLE XUSERNAMES"), NULL, NULL, why)) {
		imap_client_free(&c);
		return NULL;
	}
	if (!imap_client_run(c, BYTES_LIT("NAMESPACE"), note_personal_namespace, names, why))
		imap_client_free(&c);
	return c;
}

struct imap_client *imap_admin_at_frontend(const struct config *config, const struct cluster *c, char *separator,
                                           struct fault *why)
{
	(void)fault_set(why, FAULT_TRANSIENT, "no frontend is connected to the mupdate server; see `roost status`");
	for (size_t i = 0; i < c->front_count; i++) {
		struct names names = { 0 };
		struct imap_client *to = c->fronts[i].is_up ? imap_admin_open(config, &c->fronts[i].at, &names, why)
		                                            : NULL;

		if (to == NULL)
			continue;
		if (*separator == '\0' || *separator == names.sep) {
			*separator = names.sep;
			return to;
		}
		(void)fault_set(why, FAULT_OPERATOR, "`unixhierarchysep` differs between the frontend and %s",
		                config_path(config));
		imap_client_free(&to);
	}
	return NULL;
}

bool imap_admin_ask(struct imap_client *c, const char *form, const struct bytes *strings, imap_values_fn *fn, void *arg,
                    struct fault *why)
{
	struct buffer command = { 0 };
	bool ok;

	for (; *form != '\0'; form++) {
		if (*form == '?')
			imap_write_string(&command, *strings++, true);
		else
			buffer_add_u8(&command, (uint8_t)*form);
	}
	ok = imap_client_query(c, buffer_bytes(&command), fn, arg, why);
	buffer_fini(&command);
	return ok;
}

bool imap_admin_ask_once(const struct config *config, const struct services *at, uint64_t timeout_ms, const char *form,
                         const struct bytes *strings, imap_values_fn *fn, void *arg, struct fault *why)
{
	struct imap_client *c = new_admin_client(config, at, timeout_ms, why);
	const bool ok = c != NULL && imap_admin_ask(c, form, strings, fn, arg, why);

	imap_client_free(&c);
	return ok;
}

bool imap_admin_ask_scripts(struct imap_client *c, struct bytes user, imap_values_fn *fn, void *arg, struct fault *why)
{
	struct buffer inbox = { 0 };
	char separator;
	bool ok;

	if (!imap_client_separator(c, &separator, why))
		return false;
	buffer_addf(&inbox, "user%c", separator);
	names_encode_user(user, &inbox);
	ok = imap_admin_ask(c, "XSCRIPTS ?", (struct bytes[]){ buffer_bytes(&inbox) }, fn, arg, why);
	buffer_fini(&inbox);
	return ok;
}

bool imap_admin_fields(const struct imap_value *word, const char *name, struct bytes *fields_r, size_t count)
{
	for (size_t i = 0; i < count; i++)
		fields_r[i] = imap_value_text(imap_value_after(word, i + 1));
	return imap_value_is(word, name) && imap_value_after(word, count) != NULL;
}

bool imap_admin_is_selectable(const struct imap_value *attributes)
{
	for (const struct imap_value *v = imap_value_first(attributes); v != NULL; v = v->next) {
		if (imap_value_is(v, "\\Noselect") || imap_value_is(v, "\\NonExistent"))
			return false;
	}
	return true;
}

static void note_owner_seen(void *arg, struct bytes response)
{
	if (bytes_equal_str(response, "* ENABLED XOWNERSEEN"))
		*(bool *)arg = true;
}

bool imap_admin_use_owner_seen(struct imap_client *c, bool *is_certain_r, struct fault *why)
{
	*is_certain_r = false;
	return imap_client_run(c, BYTES_LIT("ENABLE XOWNERSEEN"), note_owner_seen, is_certain_r, why);
}
