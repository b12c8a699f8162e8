/* ldap_library.h - the functions of libldap, which is loaded only at sites that use LDAP. */
#ifndef ROOST_GROUPS_LDAP_LIBRARY_H
#define ROOST_GROUPS_LDAP_LIBRARY_H

#include <ldap.h>

#include "library.h"

/* clang-format off */
#define LIBLDAP_FUNCTIONS(F) \
	F(ber_free) F(ber_memfree) F(ber_memvfree) F(ber_sockbuf_add_io) F(ber_sockbuf_ctrl) F(ldap_connect) \
	F(ldap_control_find) F(ldap_control_free) F(ldap_controls_free) F(ldap_count_values_len) \
	F(ldap_create_assertion_control_value) F(ldap_create_page_control) F(ldap_dnfree) F(ldap_err2string) \
	F(ldap_first_attribute) F(ldap_first_entry) F(ldap_first_message) F(ldap_free_urldesc) F(ldap_get_dn) \
	F(ldap_get_option) F(ldap_get_values_len) F(ldap_initialize) F(ldap_is_ldaps_url) F(ldap_memfree) \
	F(ldap_msgfree) F(ldap_msgtype) F(ldap_next_attribute) F(ldap_next_message) \
	F(ldap_parse_pageresponse_control) F(ldap_parse_reference) F(ldap_parse_result) F(ldap_sasl_bind_s) \
	F(ldap_search_ext_s) F(ldap_set_option) F(ldap_start_tls_s) F(ldap_str2dn) F(ldap_unbind_ext) \
	F(ldap_url_parse) F(ldap_value_free_len) F(ber_pvt_opt_on)
/* clang-format on */

extern struct ldap_library {
	LIBLDAP_FUNCTIONS(LIBRARY_POINTER)
} libldap;

/* Fill LIBLDAP. Any thread. */
bool ldap_library_load(struct fault *why);

#endif
