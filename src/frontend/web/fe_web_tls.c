/* fe_web_tls.c - asks other mail servers (MTA-STS, RFC 8461) to insist on TLS. */
#include "fe_web_pages.h"
#include "mx_hosts.h"
#include "public_site.h"
#include "registry.h"

void fe_web_serve_mta_sts(struct frontend *fe, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);
	const struct public_site site = public_site_of(fe->config);
	struct buffer policy = { 0 };
	struct registry_txn *t;
	bool is_known;

	if (!fe_web_require_get(x, "Use GET here."))
		return;
	if (site.name.n == 0 || public_host_is_address(site.name) ||
	    !bytes_starts_nocase(r->host, BYTES_LIT("mta-sts."))) {
		http_respond_problem(x, 404, "A site with a public_name has its policy at mta-sts.DOMAIN.");
		return;
	}
	t = registry_read();
	(void)mx_hosts_policy(t, site.mta_sts, site.mx_hosts, site.name, site.former_mx_hosts, &policy);
	is_known = registry_is_certain(t, REGISTRY_TO_REFUSE);
	registry_end(&t);
	/* After an error, senders keep the policy that they have. */
	if (is_known)
		http_respond(x, 200, "text/plain", buffer_bytes(&policy));
	else
		http_respond_problem(x, 503, "The policy is not known here yet.");
	buffer_fini(&policy);
}
