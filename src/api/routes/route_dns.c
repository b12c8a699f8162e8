/* route_dns.c - the routes for a domain's DNS records and DKIM keys. */
#include "api_names.h"
#include "cluster_common.h"

static json_t *list_dns_records(struct api_call *call)
{
	json_t *printed = api_run_route(call), *notes, *note, *result;

	if (printed == NULL)
		return NULL;
	notes = json_array();
	for (size_t i = 0; (note = json_array_get(json_object_get(printed, "notes"), i)) != NULL; i++)
		(void)json_array_append(notes, json_object_get(note, "text"));
	result = json_pack("{s:O s:O s:o}", "items", json_object_get(printed, "records"), "optional",
	                   json_object_get(printed, "optional"), "notes", notes);
	json_decref(printed);
	return result;
}

/* The command's exit status only repeats what it has printed. */
static json_t *check_dns_of_domain(struct api_call *call)
{
	json_t *printed = result_or_partial(call, api_run_route(call), "records");

	if (printed != NULL)
		rename_member(printed, "records", "items");
	return printed;
}

static json_t *run_dkim_command(struct api_call *call)
{
	json_t *printed = api_run_route(call);

	if (printed != NULL)
		rename_member(printed, "keys", "items");
	return printed;
}

/* clang-format off */
#define INPUT_DNS_DOMAIN { "domain", .help = "The domain's name.", .resolve = api_domain, .as = API_OPERAND }
#define RECORD_MEMBERS "name:string type:string value:string purpose:string"
#define DKIM_KEYS_TYPE "{items:[{selector:string state:'active'|'waiting'|'retired' since:time name:string value:string " \
	"encryption:'none'|'current'|'older'|'unknown'}]}"

const struct api_route dns_routes[] = {
	{ "GET", "/domains/{domain}/dns", "listDnsRecords", "List the DNS records that a domain needs",
	  .description = "Nothing is looked up in the DNS. The value of a TXT record has no quotes, and may be longer "
	                 "than the 255 bytes of one string in a zone file. `notes` says what the records leave out. "
	                 "The `purpose` of an `optional` record says when it is safe to publish.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN),
	  .result = "{items:[{" RECORD_MEMBERS "}] optional:[{" RECORD_MEMBERS "}] notes:[string]}",
	  .command = "dns", .handle = list_dns_records },
	{ "GET", "/domains/{domain}/dns/check", "checkDnsRecords", "Compare a domain's published DNS records with the needed ones",
	  .description = "It includes the addresses and the reverse DNS of the site's hosts. `unknown` means that a lookup "
	                 "has failed. The counts leave out optional records that are missing.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN),
	  .result = "{items:[{" RECORD_MEMBERS " optional:boolean state:'right'|'missing'|'different'|'unknown' "
	            "found:string detail:string}] right:integer missing:integer different:integer unknown:integer}",
	  .command = "dns --check", .handle = check_dns_of_domain },
	{ "GET", "/domains/{domain}/dkim", "listDkimKeys", "List a domain's DKIM keys",
	  .description = "`name` and `value` are those of the key's TXT record. Private keys are never returned.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN),
	  .result = DKIM_KEYS_TYPE, .command = "dkim show", .handle = run_dkim_command },
	{ "POST", "/domains/{domain}/dkim", "createDkimKey", "Give a DKIM key to a domain that has none",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN),
	  .result = DKIM_KEYS_TYPE, .command = "dkim create", .handle = run_dkim_command },
	{ "POST", "/domains/{domain}/dkim/import", "importDkimKey", "Import a DKIM key",
	  .description = "A domain's first key signs immediately. A later one waits for its activation.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN,
		{ "selector", .help = "The part of the record's name before `._domainkey`.", .flags = API_REQUIRED,
		  .as = "--selector" },
		{ "private_key", .help = "An RSA key of 1024 to 4096 bits, in PEM without a passphrase.",
		  .flags = API_REQUIRED | API_SECRET | API_LONG_TEXT, .as = API_STDIN }),
	  .result = DKIM_KEYS_TYPE, .command = "dkim import --key=-", .handle = run_dkim_command },
	{ "POST", "/domains/{domain}/dkim/rotate", "rotateDkimKey", "Create a domain's next DKIM key",
	  .description = "The key waits for its activation. If one is waiting already, it is kept.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN),
	  .result = DKIM_KEYS_TYPE, .command = "dkim rotate", .handle = run_dkim_command },
	{ "POST", "/domains/{domain}/dkim/activate", "activateDkimKey", "Let the waiting DKIM key sign",
	  .description = "This is refused until the key's record is published.",
	  .scope = "domains", .role = API_DOMAIN_ADMIN,
	  .inputs = API_INPUTS(INPUT_DNS_DOMAIN,
		{ "force", "boolean", .help = "Do not look up the record.", .as = "--force" }),
	  .result = DKIM_KEYS_TYPE, .command = "dkim activate", .handle = run_dkim_command },
	{ 0 },
};
/* clang-format on */
