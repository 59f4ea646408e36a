package io.camunda.zeebe.protocol.record.value;

/** The kinds of members that the REST API assigns to groups, roles and tenants. */
public enum EntityType { UNSPECIFIED, USER, CLIENT, GROUP, ROLE, MAPPING_RULE }
