/* judge_host_certificates.c - reports a host whose programs present different public certificates, or that has failed
 * to renew one. */
#include <string.h>

#include "health_private.h"

/* mx_certificate_untrusted reports that already. */
static bool is_untrusted_mx(const struct health_daemon *f, const json_t *port)
{
	return strcmp(json_get_text(port, "part"), "smtp") == 0 &&
	       strcmp(json_get_text(f->page, "untrusted_mx"), json_get_text(port, "name")) == 0;
}

static void judge_wrong_certificates(struct health *h, struct health_daemon *f, const json_t *ports)
{
	const char *list = "";
	const json_t *port;
	size_t i;

	json_array_foreach (ports, i, port) {
		const char *colon = strrchr(json_get_text(port, "address"), ':');

		if (colon != NULL && !is_untrusted_mx(f, port))
			list = health_join(h, list,
			                   health_say(h, "%s at port %s for %s", json_get_text(port, "title"),
			                              colon + 1, json_get_text(port, "name")));
	}
	if (list[0] != '\0')
		health_blame(h, f, HEALTH_WARNING, PROBLEM_certificate_differs,
		             health_say(h, "Programs on %s present another certificate than the frontend %s: %s",
		                        health_host(h, f), f->name, list),
		             "Run `roost setup` there. It keeps a certificate that you have given to a program, so "
		             "renew or remove that.");
}

static const char *renewal_advice(struct health *h, const json_t *failure)
{
	const char *kind = json_get_text(failure, "kind");

	if (strcmp(kind, "lost") == 0)
		return "Run certbot for it there, as certificates.md describes. That makes a new key, so first remove a "
		       "TLSA record for the present one.";
	if (strcmp(kind, "request") == 0)
		return "Remove the cause, and run there: /usr/share/roost/deploy-certificate --obtain";
	return health_say(h, "Remove the cause, and run there: certbot renew --force-renewal --cert-name %s",
	                  json_get_text(failure, "name"));
}

static void judge_failed_renewal(struct health *h, struct health_daemon *f, const json_t *failure)
{
	const char *name = json_get_text(failure, "name");

	health_raise(&f->severity, HEALTH_WARNING);
	health_add(h,
	           (struct health_finding){ HEALTH_WARNING, PROBLEM_certificate_renewal_failed,
	                                    health_say(h, "%s of %s", name, f->name),
	                                    health_say(h, "The public certificate %s was not renewed on %s (%s): %s",
	                                               name, health_host(h, f), f->name, json_get_text(failure, "why")),
	                                    renewal_advice(h, failure) });
}

void judge_host_certificates(struct health *h, struct health_daemon *f, const json_t *path)
{
	const json_t *failure;
	size_t i;

	judge_wrong_certificates(h, f, json_object_get(path, "wrong_certificates"));
	json_array_foreach (json_object_get(path, "failed_renewals"), i, failure)
		judge_failed_renewal(h, f, failure);
}
