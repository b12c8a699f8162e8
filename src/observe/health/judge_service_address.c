/* judge_service_address.c - reports a service address that no host holds. The frontends see no requests then, so
 * nothing else shows that the users are locked out. */
#include "health_private.h"

void judge_service_address(struct health *h)
{
	const char *address = NULL;
	bool is_certain = true;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const json_t *report = json_object_get(f->page, "service_address");

		if (health_address_holder(f) != NULL)
			return;
		if (report != NULL)
			address = health_say(h, "%s", json_get_text(report, "address"));
		else if (f->life == HEALTH_UP)
			return; /* it may be the holder, with an earlier release or a closed status port */
		else if (f->life != HEALTH_DOWN && (f->host == NULL || !f->host->is_rebooting))
			is_certain = false;
	}
	if (address == NULL)
		return;
	if (is_certain)
		h->effects |= USERS_UNSERVED;
	health_add(h, (struct health_finding){
			      HEALTH_CRITICAL, PROBLEM_service_address_unheld, address, health_address_text(h),
			      "A move takes a few seconds. If this lasts, start the hosts that are down, and read "
			      "`journalctl -u roost-address -u keepalived` on the others." });
}
