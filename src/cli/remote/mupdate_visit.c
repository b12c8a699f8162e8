/* mupdate_visit.c - a loop of its own for the time of the visit. */
#include "mupdate_visit.h"

#include <stdlib.h>

#include "client_stream.h"
#include "net_address.h"
#include "site_naming.h"
#include "tls.h"

#define PROBE_MS 1000
#define CONNECT_MS 5000

static void over_posted(void *arg)
{
	struct mupdate_visit *v = arg;

	mupdate_client_stop(&v->client);
	timer_free(&v->deadline);
	loop_stop(v->loop);
}

/* Not from within the client's own call. */
void mupdate_visit_end(struct mupdate_visit *v, bool ok)
{
	if (v->is_over)
		return;
	v->is_over = true;
	v->ok = ok;
	loop_post(v->loop, over_posted, v);
}

static void on_deadline(void *arg)
{
	struct mupdate_visit *v = arg;

	if (!v->is_over)
		v->late(v->arg);
}

bool mupdate_visit_probe(const struct config *config)
{
	struct bytes word;
	bool accepts = false;

	for (size_t i = 0; !accepts && config_word(config, "mupdate_server", i, &word); i++) {
		char *address = net_address_with_port(word, config_number(config, "mupdate_port"));
		struct client_stream *s = client_stream_new(&(struct client_stream_options){
			.scheme = "http", .address = address, .is_plain = true, .open_timeout_ms = PROBE_MS });

		accepts = client_stream_open(s, NULL);
		client_stream_free(&s);
		free(address);
	}
	return accepts;
}

struct tls_context *mupdate_visit_prepare(const struct config *config, struct fault *why)
{
	struct bytes word;

	if (!config_word(config, "mupdate_server", 0, &word))
		(void)config_fault(
			config, "mupdate_server", why,
			"is missing; use the configuration of a backend, a frontend or an administrator with -C");
	else if (config_string(config, "mupdate_authname") == NULL)
		(void)config_fault(config, "mupdate_authname", why,
		                   "is missing; it is the account for logging in to the mupdate server");
	else if (site_naming_confirm(why))
		return tls_client_new(config_string(config, "tls_client_ca_file"), why);
	return NULL;
}

bool mupdate_visit_run(struct mupdate_visit *v, const struct config *config, struct mupdate_client_options *o,
                       loop_fn *late, struct fault *why)
{
	struct tls_context *tls = mupdate_visit_prepare(config, why);

	if (tls == NULL)
		return false;
	*v = (struct mupdate_visit){ .loop = loop_new(why), .late = late, .arg = o->arg };
	if (v->loop != NULL) {
		o->config = config;
		o->tls = tls;
		o->authzid = config_string(config, "mupdate_authzid");
		v->deadline = timer_new(v->loop, on_deadline, v);
		timer_start(v->deadline, CONNECT_MS, 0);
		v->client = mupdate_client_start(v->loop, o);
		loop_run(v->loop);
		loop_join(&v->loop);
	}
	tls_free(&tls);
	return v->ok;
}
