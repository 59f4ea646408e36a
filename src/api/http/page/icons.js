// Icons of events, tasks and gateways: SVG paths centred on 0, 0 that extend 8 to each side.

const RING = 'M0-8A8 8 0 1 0 0 8A8 8 0 1 0 0-8Z';

export const ICONS = {
  message: 'M-8-5H8V5H-8ZM-8-5L0 1L8-5',
  timer: `${RING}M0-5V0L4 2`,
  error: 'M-7 6L-3-6L2 2L7-6L3 6L-2-2Z',
  escalation: 'M0-7L5 6L0 1L-5 6Z',
  signal: 'M0-7L7 5H-7Z',
  link: 'M-8-3H1V-7L8 0L1 7V3H-8Z',
  compensate: 'M0-6V6L-8 0ZM8-6V6L0 0Z',
  conditional: 'M-6-7H6V7H-6ZM-4-4H4M-4 0H4M-4 4H4',
  terminate: RING,
  cancel: 'M-6-6L6 6M6-6L-6 6',
  multiple: 'M0-7L7-2L4 6H-4L-7-2Z',

  userTask: 'M0-7A3.500 3.500 0 1 0 0 0A3.500 3.500 0 1 0 0-7ZM-7 8C-7 1 7 1 7 8Z',
  serviceTask: 'M0-5A5 5 0 1 0 0 5A5 5 0 1 0 0-5ZM0-2A2 2 0 1 0 0 2A2 2 0 1 0 0-2ZM0-8V-5M0 8V5M-8 0H-5M8 0H5M-6-6L-4-4M6 6L4 4M6-6L4-4M-6 6L-4 4',
  scriptTask: 'M-4-7H7C3-3 7 3 3 7H-8C-4 3-8-3-4-7ZM-3-3H3M-2 0H4M-3 3H2',
  businessRuleTask: 'M-8-6H8V6H-8ZM-8-2H8M-8 2H8M-3-2V6',
  sendTask: 'M-8-5H8V5H-8ZM-8-5L0 1L8-5',
  receiveTask: 'M-8-5H8V5H-8ZM-8-5L0 1L8-5',
  manualTask: 'M-8 6V-2L-3-6H2L0-3H8V0H3M8 0V3H3M7 3V6H-8',

  exclusiveGateway: 'M-7-7L7 7M7-7L-7 7',
  parallelGateway: 'M0-10V10M-10 0H10',
  inclusiveGateway: 'M0-9A9 9 0 1 0 0 9A9 9 0 1 0 0-9Z',
  complexGateway: 'M0-10V10M-10 0H10M-7-7L7 7M7-7L-7 7',
  eventBasedGateway: 'M0-10A10 10 0 1 0 0 10A10 10 0 1 0 0-10ZM0-6L6-1L3.500 5H-3.500L-6-1Z',

  loop: 'M-2 6A6 6 0 1 1 3 5M-2 6H-7M-2 6V1',
  parallel: 'M-5-6V6M0-6V6M5-6V6',
  sequential: 'M-6-5H6M-6 0H6M-6 5H6',
  adHoc: 'M-7 2C-4-5 3 7 7-2',
  closed: 'M-7-7H7V7H-7ZM0-4V4M-4 0H4',
};
