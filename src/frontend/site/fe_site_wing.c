/* fe_site_wing.c - the row by which the site plugs into a frontend and its login process: the API, the web pages, and
 * the services and checks for the MTA. */
#include "dkim_secret.h"
#include "fe_api.h"
#include "fe_domain_status.h"
#include "fe_mta.h"
#include "fe_mx.h"
#include "fe_policy.h"
#include "fe_queue.h"
#include "fe_web_pages.h"
#include "local_account.h"
#include "mail_path.h"

static bool begin_mx(struct frontend *fe, struct fault *why)
{
	if (fe->tls != NULL)
		fe_mx_examine(fe);
	return true;
}

static void write_mx_status(struct frontend *fe, struct buffer *to)
{
	fe_mx_json(to);
}

static const struct fe_part mx_part = {
	.processes = FE_IN_FRONTEND,
	FE_JOBS(&fe_mx_job),
	.begin = begin_mx,
	.status_json = write_mx_status,
	.examine_certificates = fe_mx_examine,
};

static void write_public_site(struct frontend *fe, struct buffer *to)
{
	struct public_site site = fe_web_public_site(fe);

	site.has_signer = local_account_exists(config_string(fe->config, "dkim_signer"));
	public_site_json(&site, to);
}

static const struct web_mount page_mounts[] = {
	{ WEB_ADMINS, "/", fe_web_serve_console },
	{ WEB_ADMINS, "/console/*", fe_web_serve_console },
	{ WEB_ADMINS, "/shared/*", fe_web_serve_console },
	{ WEB_USERS, "/", fe_web_serve_root },
	{ WEB_USERS, "/account", fe_web_serve_account },
	{ WEB_USERS, "/account/*", fe_web_serve_account },
	{ WEB_USERS, "/shared/*", fe_web_serve_account },
	{ WEB_USERS, "/.well-known/acme-challenge/*", fe_web_serve_acme_challenge },
	{ WEB_USERS, "/.well-known/mta-sts.txt", fe_web_serve_mta_sts },
	{ WEB_USERS, "/.well-known/autoconfig/mail/config-v1.1.xml", fe_web_serve_autoconfig },
	{ WEB_USERS, "/mail/config-v1.1.xml", fe_web_serve_autoconfig },
	{ WEB_USERS, "/mail.mobileconfig", fe_web_serve_apple_profile },
	{ WEB_USERS | WEB_ANY_CASE, "/autodiscover/autodiscover.xml", fe_web_serve_autodiscover },
	{ WEB_USERS | WEB_ANY_CASE, "/autodiscover/autodiscover.json*", fe_web_serve_autodiscover_json },
	{ 0 },
};

static const struct fe_part pages_part = {
	.processes = FE_IN_FRONTEND,
	.mounts = page_mounts,
	.status_json = write_public_site,
};

static const struct web_mount api_mounts[] = {
	{ WEB_ADMINS | WEB_READS_BODY | WEB_RELAYED, API_PREFIX "/*" API_UPLOAD_SUFFIX, fe_api_serve_admin },
	{ WEB_USERS | WEB_READS_BODY | WEB_RELAYED, API_PREFIX "/*" API_UPLOAD_SUFFIX, fe_api_serve_user },
	{ WEB_ADMINS | WEB_RELAYED, API_PREFIX "/*", fe_api_serve_admin },
	{ WEB_USERS | WEB_RELAYED, API_PREFIX "/*", fe_api_serve_user },
	{ 0 },
};

const struct fe_part fe_site_wing = {
	.processes = FE_IN_BOTH,
	FE_NEEDS(&fe_http_part, &mail_path_part, &fe_mta_part, &fe_dkim_socket_part, &fe_policy_part, &fe_queue_part,
	         &mx_part, &fe_domain_status_part, &pages_part),
	FE_CHECKS(fe_api_check_config, dkim_secret_check_config),
	.mounts = api_mounts,
};
