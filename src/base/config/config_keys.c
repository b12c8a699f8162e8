/* Every configuration key: the one table that the parser checks against and docs/reference/configuration.md is made
 * from. */
#include "config.h"

#define NUMBER_MAX UINT64_MAX
#define MS_MAX (24ull * 3600 * 1000)

const struct config_key config_keys[] = {
/* clang-format off */
#include "config_keys_addresses.inc"
#include "config_keys_access.inc"
#include "config_keys_cluster.inc"
#include "config_keys_storage.inc"
#include "config_keys_limits.inc"
	/* clang-format on */
	{ NULL, NULL, CONFIG_STRING, NULL, 0, 0, NULL, NULL },
};

const char config_keys_of_start[] =
	/* who, where, and on which disk */
	"servername member configdirectory partition- writers mupdate_listen imap_listen imaps_listen lmtp_listen pop3_listen "
	"pop3s_listen sieve_listen csync_listen sync_listen admin_listen listen_wait_s advertised_host users_file "
	/* what all daemons of a server or of the murder have alike */
	"sync_peers sync_remote sync_mode lease_ms members- altnamespace unixhierarchysep virtdomains defaultdomain username_tolower "
	"directory_store directory_conversion etcd_endpoints etcd_member etcd_prefix etcd_ca_file etcd_cert_file etcd_key_file etcd_user etcd_password "
	/* what threads, caches, files and checks are made of */
	"loops verify_rate digest_interval_s mailbox_cache pack_cache index_map_size journal_segment_size imap_max_keywords expunge_delay search_index mime_max_parts mime_max_depth "
	"search_converter search_converter_types search_converter_max_input search_converter_max_output "
	"mime_max_header sasl_pwcheck_method sieve_cache sasl_saslauthd_path login_max_addresses login_check_threads oauth_issuer oauth_audience oauth_scope "
	"oauth_username_claim oauth_username_domain oauth_leeway_s oauth_jwks_file oauth_jwks_url oauth_jwks_refresh_s oauth_introspection_url "
	"oauth_client_id oauth_client_secret oauth_cache_s oauth_ca_file oauth_discovery_url oauth_sso_client_id "
	"login_socket frontend_config dkim_socket http_listen https_listen api_listen archive_url archive_key_file "
	"lmtpsocket socketmap_listen socketmap_socket dovecot_auth_listen dovecot_auth_socket queue_socket policy_listen expunge_mode "
	"sandbox sandbox_read_paths sandbox_write_paths sandbox_converter_paths "
	"spam_filter_socket log_target log_facility log_socket "
	"account_source account_source_threads account_sql_host account_sql_port account_sql_database account_sql_user "
	"account_sql_password account_sql_ca_file ldap_key_attribute "
	"groups_file auth_mech pts_module ptscache_timeout ldap_uri ldap_start_tls ldap_ca_file ldap_timeout ldap_bind_dn ldap_password "
	"ldap_ca_dir ldap_client_cert ldap_client_key ldap_referrals ldap_referral_uri ldap_scope ldap_user_attribute ldap_member_scope "
	"ldap_base ldap_filter ldap_member_method ldap_member_attribute ldap_member_base ldap_member_filter";
