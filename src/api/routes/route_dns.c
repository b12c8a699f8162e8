/* route_dns.c - the route for the DNS records that a domain needs. */
#include "api_names.h"

static json_t *list_dns_records(struct api_call *call)
{
	json_t *printed = api_run_route(call), *notes, *note, *result;

	if (printed == NULL)
		return NULL;
	notes = json_array();
	for (size_t i = 0; (note = json_array_get(json_object_get(printed, "notes"), i)) != NULL; i++)
		(void)json_array_append(notes, json_object_get(note, "text"));
	result = json_pack("{sOso}", "items", json_object_get(printed, "records"), "notes", notes);
	json_decref(printed);
	return result;
}

/* clang-format off */
const struct api_route dns_routes[] = {
	{ "GET", "/domains/{domain}/dns", "listDnsRecords", "List the DNS records that a domain needs",
	  .description = "Nothing is looked up in the DNS. The value of a TXT record has no quotes, and may be longer "
	                 "than the 255 bytes of one string in a zone file. `notes` says what the records leave out.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS({ "domain", .help = "The domain's name.", .resolve = api_domain, .as = API_OPERAND }),
	  .result = "{items:[{name:string type:string value:string purpose:string}] notes:[string]}",
	  .command = "dns", .handle = list_dns_records },
	{ 0 },
};
/* clang-format on */
