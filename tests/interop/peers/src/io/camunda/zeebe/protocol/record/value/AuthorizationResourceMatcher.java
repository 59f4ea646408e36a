package io.camunda.zeebe.protocol.record.value;

/** How an authorization selects its resources. */
public enum AuthorizationResourceMatcher { UNSPECIFIED, ANY, ID, PROPERTY }
