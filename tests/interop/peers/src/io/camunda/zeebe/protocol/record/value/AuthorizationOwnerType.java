package io.camunda.zeebe.protocol.record.value;

/** The owner types of the REST API. */
public enum AuthorizationOwnerType { UNSPECIFIED, USER, CLIENT, GROUP, ROLE, MAPPING_RULE }
