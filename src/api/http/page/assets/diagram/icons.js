// Icons of events, tasks and gateways: SVG paths centred on 0, 0 that extend about 9 to each side.

const ring = (radius) => `M0 ${-radius}A${radius} ${radius} 0 1 0 0 ${radius}A${radius} ${radius} 0 1 0 0 ${-radius}Z`;
const polar = (radius, degrees) =>
  [Math.sin, Math.cos].map((side) => (radius * side((degrees * Math.PI) / 180)).toFixed(2)).join(' ');
const around = (count, part) => Array.from({ length: count }, (_, index) => part((index * 360) / count)).join('');

const ENVELOPE = 'M-9-6H9V6H-9ZM-9-6L0 1L9-6';
const GEAR = `M${around(8, (at) => `${polar(6.5, at - 14)} ${polar(9, at - 9)} ${polar(9, at + 9)} ${polar(6.5, at + 14)} `)}Z${ring(3)}`;
const PLUS = 'M-3-9H3V-3H9V3H3V9H-3V3H-9V-3H-3Z';
const PENTAGON = `M${around(5, (at) => `${polar(-9, at)} `)}Z`;

export const ICONS = {
  message: ENVELOPE,
  timer: `${ring(10.5)}${around(12, (at) => `M${polar(8, at)}L${polar(10.5, at)}`)}M2-7L0 0H5`,
  error: 'M-8 8L-3-8L3 1L8-8L3 8L-3-1Z',
  escalation: 'M0-9L7 8L0 2L-7 8Z',
  signal: 'M0-10L9 6H-9Z',
  link: 'M-8-3H1V-7L8 0L1 7V3H-8Z',
  compensate: 'M-1-6V6L-10 0ZM8-6V6L-1 0Z',
  conditional: 'M-6-7H6V7H-6ZM-4-4H4M-4 0H4M-4 4H4',
  terminate: ring(11),
  cancel: 'M-8-5L-5-8L0-3L5-8L8-5L3 0L8 5L5 8L0 3L-5 8L-8 5L-3 0Z',
  multiple: PENTAGON,
  parallelMultiple: PLUS,

  userTask: 'M0-7A3.5 3.5 0 1 0 0 0A3.5 3.5 0 1 0 0-7ZM-7 8C-7 1 7 1 7 8Z',
  serviceTask: GEAR,
  scriptTask: 'M-4-7H7C3-3 7 3 3 7H-8C-4 3-8-3-4-7ZM-3-3H3M-2 0H4M-3 3H2',
  businessRuleTask: 'M-8-6H8V6H-8ZM-8-2H8M-8 2H8M-3-2V6',
  sendTask: ENVELOPE,
  receiveTask: ENVELOPE,
  manualTask: 'M-8 6V-2L-3-6H2L0-3H8V0H3M8 0V3H3M7 3V6H-8',

  exclusiveGateway: 'M-7-8L7 8M7-8L-7 8',
  parallelGateway: 'M0-12V12M-12 0H12',
  inclusiveGateway: ring(12),
  complexGateway: 'M0-12V12M-12 0H12M-8-8L8 8M8-8L-8 8',
  eventBasedGateway: `${ring(15)}${ring(12)}${PENTAGON}`,
  instantiatingGateway: `${ring(15)}${PENTAGON}`,
  parallelEventGateway: `${ring(15)}${PLUS}`,

  loop: 'M-2 6A6 6 0 1 1 3 5M-2 6H-7M-2 6V1',
  parallel: 'M-5-6V6M0-6V6M5-6V6',
  sequential: 'M-6-5H6M-6 0H6M-6 5H6',
  adHoc: 'M-7 2C-4-5 3 7 7-2',
  closed: 'M-7-7H7V7H-7ZM0-4V4M-4 0H4',
  dataArrow: 'M-5-2H1V-5L6 0L1 5V2H-5Z',
};
