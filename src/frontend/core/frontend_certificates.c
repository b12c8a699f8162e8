/* frontend_certificates.c - the certificates of tls_public_dir. One that cannot be used is reported, and never keeps a
 * frontend from starting or from using the others. */
#include "frontend_private.h"

#include "certificate_watch.h"
#include "fe_part.h"
#include "log.h"
#include "reload_state.h"
#include "tls_public.h"

static void load_public_certificates(void *arg)
{
	struct frontend *fe = arg;
	const struct config *c = fe->config;
	const struct tls_public_options options = { .dir = config_string(c, "tls_public_dir"),
		                                    .default_name = config_string(c, "public_name"),
		                                    .own_name = config_string(c, "advertised_host") };
	struct fault_list problems = { 0 };

	if (fe->tls == NULL)
		return;
	tls_public_load(fe->tls, &options, &problems);
	for (size_t i = 0; i < problems.count; i++)
		log_event(LOG_ERROR, "tls.certificate.unusable", LOG_FAULT(&problems.at[i]));
	reload_state_set(RELOAD_PUBLIC_CERTIFICATES, problems.count > 0 ? problems.at[0].what : NULL);
	fault_list_fini(&problems);
	FE_PARTS_EACH (part, fe, examine_certificates)
		part->examine_certificates(fe);
}

static void reload_changed_certificates(void *fe)
{
	frontend_reload_certificates(fe);
}

void frontend_load_certificates(struct frontend *fe)
{
	load_public_certificates(fe);
	if (fe->tls != NULL)
		certificate_watch_on_change(reload_changed_certificates);
}

static void finish_reload(void *arg)
{
	struct frontend *fe = arg;
	const bool is_outdated = fe->certificate_reloads > 1;

	fe->certificate_reloads = 0;
	FE_PARTS_EACH (part, fe, certificates_reloaded)
		part->certificates_reloaded(fe);
	if (is_outdated && !fe->is_stopping)
		frontend_reload_certificates(fe);
	else
		log_event(LOG_INFO, "frontend.role.reloaded");
}

/* A thousand new certificates take more than a second, for which the directory would not wait. */
void frontend_reload_certificates(struct frontend *fe)
{
	if (fe->tls == NULL)
		finish_reload(fe);
	else if (fe->certificate_reloads++ == 0)
		loop_work(fe->home, load_public_certificates, finish_reload, fe);
}

void frontend_examine_certificates(const struct config *c, struct fault_list *to)
{
	if (config_is_set(c, "tls_public_dir"))
		tls_public_check(config_string(c, "tls_public_dir"), to);
}

bool frontend_check_certificate_keys(const struct config *c, struct fault *why)
{
	return !config_is_set(c, "tls_public_dir") || config_is_set(c, "tls_server_cert") ||
	       config_fault(c, "tls_public_dir", why, "needs tls_server_cert and tls_server_key");
}
