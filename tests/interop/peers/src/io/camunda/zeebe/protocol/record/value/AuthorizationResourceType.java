package io.camunda.zeebe.protocol.record.value;

/** The constants differ between versions, so the peers accept any name. */
public enum AuthorizationResourceType {}
